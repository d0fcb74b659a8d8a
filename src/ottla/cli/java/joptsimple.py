"""Parses command lines the same way as joptsimple, the library that most of Kafka's tools use.

A tool's help text, in `usage.txt`, doubles as its grammar: the first column lists each option along with the
type of its value.
"""

import re
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import NoReturn

from ottla import KAFKA_VERSION
from ottla.cli.java.exceptions import JavaException, ToolExit
from ottla.cli.java.number import INT, LONG, is_number

_OPTION = re.compile(
    r"(?P<required>\* )?--(?P<name>[\w.-]+)(?: (?P<bracket>[<[])(?P<type>[\w|]+|\[[\w,]+\]).*)?$"
)
_BITS = {"Integer": INT, "Long": LONG}


class OptionFailure(JavaException):
    """An unknown option or an invalid value."""

    java_class = "joptsimple.OptionException"


@dataclass(frozen=True, slots=True)
class _Option:
    name: str
    type: str | None
    """The value's type: `String`, `Integer`, `Long`, or the allowed words in brackets. None for a flag."""
    optional: bool
    """Whether the value is optional."""
    required: bool
    """Whether the option is required."""


@dataclass(slots=True)
class Options:
    """The options parsed from a command line, in order. An option given without a value holds None."""

    known: dict[str, _Option]
    given: list[tuple[str, str | None]] = field(default_factory=list)
    rest: list[str] = field(default_factory=list)
    """Words that are neither options nor values. The tools ignore them."""

    def has(self, name: str) -> bool:
        assert name in self.known, f"the usage text has no option --{name}"
        return any(given == name for given, _ in self.given)

    def texts(self, name: str) -> list[str]:
        """Return all values of a repeatable option."""
        assert name in self.known, f"the usage text has no option --{name}"
        return [value for given, value in self.given if given == name and value is not None]

    def text(self, name: str) -> str | None:
        """Return the option's value, or None. Raises OptionFailure if it has several values."""
        values = self.texts(name)
        if len(values) > 1:
            raise OptionFailure(
                f"Found multiple arguments for option {name}, but you asked for only one",
                "joptsimple.MultipleArgumentsForOptionException",
            )
        return values[0] if values else None

    def number(self, name: str) -> int | None:
        """Return the option's value as an integer, or None. Raises OptionFailure if it is invalid."""
        text = self.text(name)
        if text is None:
            return None
        if not is_number(text, _BITS[self.known[name].type or ""]):
            raise _conversion_failure(name, text)
        return int(text)

    def choice(self, name: str) -> str | None:
        """Return which of the allowed words was given, or None. Raises OptionFailure for any other word."""
        text = self.text(name)
        choices = self.known[name].type or ""
        if text is None or text.upper() in re.split(r"[,|]", choices.strip("[]")):
            return text and text.upper()

        reason = f"Value [{text}] is not one of [{choices}]"
        raise _conversion_failure(name, text) from JavaException(
            reason, "joptsimple.ValueConversionException"
        )


class Usage:
    """A tool's help text, and the options that it defines."""

    def __init__(self, module_file: str, available_if: Mapping[str, tuple[str, ...]] | None = None) -> None:
        """Read the `usage.txt` file next to `module_file`.

        `available_if` maps an option to its prerequisites, at least one of which must be given with it.
        """
        self.text = Path(module_file).with_name("usage.txt").read_text(encoding="utf-8")
        self.known = {option.name: option for option in _parse_help_text(self.text)}
        self._available_if = available_if or {}

    def parse(self, arguments: list[str]) -> Options:
        """Parse a command line, raising OptionFailure if it is invalid."""
        options = Options(self.known)
        index = 0
        while index < len(arguments):
            word = arguments[index]
            index += 1
            if word == "--":
                options.rest += arguments[index:]
                break
            if word == "-" or not word.startswith("-"):
                options.rest.append(word)
                continue
            index += self._parse_option(word, arguments[index : index + 1], options)

        self._check_required(options)
        self._check_available(options)
        return options

    def parse_or_exit(self, arguments: list[str]) -> Options:
        """Parse a command line. If it is invalid, print the error and the help text, and exit."""
        try:
            return self.parse(arguments)
        except OptionFailure as failure:
            self.end(str(failure))

    def _check_required(self, options: Options) -> None:
        missing = [
            option.name for option in self.known.values() if option.required and not options.has(option.name)
        ]
        if missing and not (options.has("help") or options.has("version")):
            raise OptionFailure(
                f"Missing required option(s) [{', '.join(missing)}]",
                "joptsimple.MissingRequiredOptionsException",
            )

    def _check_available(self, options: Options) -> None:
        missing = [
            name
            for name, needed in self._available_if.items()
            if options.has(name) and not any(options.has(other) for other in needed)
        ]
        if missing and not (options.has("help") or options.has("version")):
            raise OptionFailure(
                f"Option(s) [{', '.join(sorted(missing))}] are unavailable given other options on the "
                "command line",
                "joptsimple.UnavailableOptionException",
            )

    def _parse_option(self, word: str, next_: list[str], options: Options) -> int:
        """Parse one option, and return how many of the following words it consumed."""
        name, equals, value = word[2 if word.startswith("--") else 1 :].partition("=")
        option = self.known.get(name)
        if option is None:
            unknown = name if word.startswith("--") else name[:1]
            raise OptionFailure(
                f"{unknown} is not a recognized option", "joptsimple.UnrecognizedOptionException"
            )

        if option.type is None:
            options.given.append((name, None))
        elif equals:
            options.given.append((name, value))
        elif next_ and (not option.optional or _may_be_value(next_[0], option.type)):
            options.given.append((name, next_[0]))
            return 1
        elif option.optional:
            options.given.append((name, None))
        else:
            raise OptionFailure(
                f"Option {name} requires an argument", "joptsimple.OptionMissingRequiredArgumentException"
            )
        return 0

    def end(self, message: str) -> NoReturn:
        """Print an error and the help text, and exit."""
        sys.stderr.write(f"{message}\n{self.text}")
        raise ToolExit(1)

    def maybe_print_help_or_version(self, options: Options, arguments: list[str], message: str) -> None:
        """Print the help or the version and exit, if the user asked for one of them or gave no arguments."""
        if not arguments or options.has("help"):
            self.end(message)
        if options.has("version"):
            sys.stdout.write(f"{KAFKA_VERSION}\n")
            raise ToolExit(0)

    def require(self, options: Options, *names: str) -> None:
        for name in names:
            if not options.has(name):
                self.end(f'Missing required argument "[{name}]"')

    def require_one(self, options: Options, *names: str) -> None:
        if sum(options.has(name) for name in names) != 1:
            choices = ", ".join(f"[{name}]" for name in names)
            self.end(f"Exactly one of the following arguments is required: {choices}")

    def exclude(self, options: Options, used: str, *others: str) -> None:
        """Exit with an error if `used` is combined with any of `others`."""
        if options.has(used):
            for other in others:
                if options.has(other):
                    self.end(f'Option "[{used}]" can\'t be used with option "[{other}]"')


def _conversion_failure(name: str, text: str) -> OptionFailure:
    return OptionFailure(
        f"Cannot parse argument '{text}' of option {name}", "joptsimple.OptionArgumentConversionException"
    )


def _may_be_value(word: str, type_: str) -> bool:
    """Return whether `word` is an option's optional value, rather than the next option.

    Numeric options are checked separately, because a negative number looks like an option.
    """
    if type_ in _BITS:
        return is_number(word, _BITS[type_])
    return not word.startswith("-") or word == "-"


def _parse_help_text(text: str) -> list[_Option]:
    """Parse the options in the help text's first column. Indented lines continue the previous option."""
    head, _, *lines = text.splitlines()
    width = head.index("Description")

    words: list[str] = []
    for line in lines:
        left = line[:width].rstrip()
        if left.startswith(("--", "* --")):
            words.append(left)
        elif left:
            words[-1] += " " + left.strip()
    return [_parse_definition(word) for word in words]


def _parse_definition(words: str) -> _Option:
    match = _OPTION.match(words)
    assert match is not None, f"not an option: {words}"
    return _Option(match["name"], match["type"], match["bracket"] == "[", match["required"] is not None)
