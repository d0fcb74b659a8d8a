"""Parses command lines by the rules of joptsimple, the library that most of Kafka's tools use.

The help text in a tool's `usage.txt` is also the grammar. Its first column has each option with the type of
its value.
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
    """`String`, `Integer`, `Long`, the allowed words in brackets, or None for a flag."""
    optional: bool
    """Whether the value is optional."""
    required: bool
    """Whether the option is required."""


@dataclass(slots=True)
class Options:
    """The options in a command line, in order. Values that were left out are None."""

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
        """Return the value, or None. Raises OptionFailure if there are several."""
        values = self.texts(name)
        if len(values) > 1:
            raise OptionFailure(
                f"Found multiple arguments for option {name}, but you asked for only one",
                "joptsimple.MultipleArgumentsForOptionException",
            )
        return values[0] if values else None

    def number(self, name: str) -> int | None:
        """Return the value as a number, or None. Raises OptionFailure."""
        text = self.text(name)
        if text is None:
            return None
        if not is_number(text, _BITS[self.known[name].type or ""]):
            raise _conversion_failure(name, text)
        return int(text)

    def choice(self, name: str) -> str | None:
        """Return the value as one of the allowed words, or None. Raises OptionFailure."""
        text = self.text(name)
        choices = self.known[name].type or ""
        if text is None or text.upper() in re.split(r"[,|]", choices.strip("[]")):
            return text and text.upper()
        reason = f"Value [{text}] is not one of [{choices}]"
        raise _conversion_failure(name, text) from JavaException(
            reason, "joptsimple.ValueConversionException"
        )


class Usage:
    """The help text and options of a tool."""

    def __init__(self, module_file: str, available_if: Mapping[str, tuple[str, ...]] | None = None) -> None:
        """Read the `usage.txt` beside `module_file`.

        `available_if` maps an option to its prerequisites. The option is valid only with at least one
        prerequisite.
        """
        self.text = Path(module_file).with_name("usage.txt").read_text(encoding="utf-8")
        self.known = {option.name: option for option in _options(self.text)}
        self._available_if = available_if or {}

    def parse(self, arguments: list[str]) -> Options:
        """Parse a command line. Raises OptionFailure."""
        options = Options(self.known)
        at = 0
        while at < len(arguments):
            word = arguments[at]
            at += 1
            if word == "--":
                options.rest += arguments[at:]
                break
            if word == "-" or not word.startswith("-"):
                options.rest.append(word)
                continue
            at += self._parse_option(word, arguments[at : at + 1], options)
        self._check_required(options)
        self._check_available(options)
        return options

    def parse_or_end(self, arguments: list[str]) -> Options:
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
        """Parse an option, and return the number of following words that belong to it."""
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

    def help_or_version(self, options: Options, arguments: list[str], message: str) -> None:
        """Print the help text or the version and exit, if the user asks for it or gives no arguments."""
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
            given = ", ".join(f"[{name}]" for name in names)
            self.end(f"Exactly one of the following arguments is required: {given}")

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
    """Return whether `word` is an optional value and not the next option.

    Negative numbers look like options.
    """
    if type_ in _BITS:
        return is_number(word, _BITS[type_])
    return not word.startswith("-") or word == "-"


def _options(text: str) -> list[_Option]:
    """Parse the first column of the help text. Indented lines continue the option before."""
    head, _, *lines = text.splitlines()
    width = head.index("Description")
    words: list[str] = []
    for line in lines:
        left = line[:width].rstrip()
        if left.startswith(("--", "* --")):
            words.append(left)
        elif left:
            words[-1] += " " + left.strip()
    return [_option(word) for word in words]


def _option(words: str) -> _Option:
    found = _OPTION.match(words)
    assert found is not None, f"not an option: {words}"
    return _Option(found["name"], found["type"], found["bracket"] == "[", found["required"] is not None)
