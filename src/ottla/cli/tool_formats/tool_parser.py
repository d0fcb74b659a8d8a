"""Adapts `argparse` to exit like the Kafka tools that are built on the Java library argparse4j."""

import sys
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Collection
from typing import NoReturn

from ottla.cli.java.exceptions import ToolExit
from ottla.cli.java.number import INT, LONG, is_number


class ToolParser(ArgumentParser):
    """A parser that raises ToolExit instead of exiting, using exit code 1 for an invalid command line."""

    def parse(self, arguments: list[str], *, help_code: int = 1) -> Namespace:
        """Parse a command line. `help_code` is the exit code for `--help`, which varies between tools."""
        try:
            return self.parse_args(arguments)
        except SystemExit:
            raise ToolExit(help_code) from None

    def parse_intermixed(self, arguments: list[str]) -> Namespace:
        """Like `parse`, but allow positional arguments both before and after options."""
        try:
            return self.parse_intermixed_args(arguments)
        except SystemExit:
            raise ToolExit(1) from None

    def error(self, message: str) -> NoReturn:
        sys.stderr.write(f"{self.format_usage()}{self.prog}: error: {message}\n")
        raise ToolExit(1)


def with_full_command(arguments: list[str], commands: Collection[str]) -> list[str]:
    """Expand an unambiguous prefix to the full command name.

    Kafka's tools accept such prefixes, but argparse doesn't. This assumes that each option before the command
    takes exactly one value.
    """
    index = 0
    while index < len(arguments) and arguments[index].startswith("-"):
        index += 1 if "=" in arguments[index] else 2
    matches = [name for name in commands if index < len(arguments) and name.startswith(arguments[index])]
    if len(matches) == 1:
        return [*arguments[:index], *matches, *arguments[index + 1 :]]
    return arguments


def int32(text: str) -> int:
    """Parse an option value that must fit in a Java `int`."""
    return _integer(text, INT)


def int64(text: str) -> int:
    """Parse an option value that must fit in a Java `long`."""
    return _integer(text, LONG)


def _integer(text: str, bits: int) -> int:
    if not is_number(text, bits):
        raise ArgumentTypeError(f"{text!r} is not a {bits}-bit integer")
    return int(text)
