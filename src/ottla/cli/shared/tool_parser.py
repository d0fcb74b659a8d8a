"""`argparse` with the exit codes of those tools of Kafka that use the Java library argparse4j."""

import sys
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Collection
from typing import NoReturn

from ottla.cli.java.exceptions import ToolExit
from ottla.cli.java.number import INT, LONG, is_number


class ToolParser(ArgumentParser):
    """A parser that raises ToolExit instead of exiting. An invalid command line has the exit code 1."""

    def parse(self, arguments: list[str], *, help_code: int = 1) -> Namespace:
        """Parse a command line. `help_code` is the exit code of `--help`, which differs between the tools."""
        try:
            return self.parse_args(arguments)
        except SystemExit:
            raise ToolExit(help_code) from None

    def parse_intermixed(self, arguments: list[str]) -> Namespace:
        """Like `parse`, but positional arguments may stand on both sides of an option."""
        try:
            return self.parse_intermixed_args(arguments)
        except SystemExit:
            raise ToolExit(1) from None

    def error(self, message: str) -> NoReturn:
        sys.stderr.write(f"{self.format_usage()}{self.prog}: error: {message}\n")
        raise ToolExit(1)


def with_full_command(arguments: list[str], commands: Collection[str]) -> list[str]:
    """Replace a unique prefix of a command by its name. Kafka accepts such a prefix, and argparse does not.

    Each option before the command must have one value.
    """
    at = 0
    while at < len(arguments) and arguments[at].startswith("-"):
        at += 1 if "=" in arguments[at] else 2
    matches = [name for name in commands if at < len(arguments) and name.startswith(arguments[at])]
    return [*arguments[:at], *matches, *arguments[at + 1 :]] if len(matches) == 1 else arguments


def int32(text: str) -> int:
    """Parse the value of an option that is an `int` in Java."""
    return _integer(text, INT)


def int64(text: str) -> int:
    """Parse the value of an option that is a `long` in Java."""
    return _integer(text, LONG)


def _integer(text: str, bits: int) -> int:
    if not is_number(text, bits):
        raise ArgumentTypeError(f"{text!r} is not an integer of {bits} bits")
    return int(text)
