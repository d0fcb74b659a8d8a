"""Compiles regular expressions, with the error messages of `java.util.regex`."""

import re
from typing import NamedTuple

from ottla.cli.java.exceptions import Failure


class _JavaMessage(NamedTuple):
    """Java's message for an error that Python found."""

    text: str
    shift: int | None
    """Java's error position minus Python's. None if Java names the end of the pattern."""


_RANGE = "bad character range"
_JAVA_MESSAGES = {
    _RANGE: _JavaMessage("Illegal character range", 2),
    "missing ), unterminated subpattern": _JavaMessage("Unclosed group", None),
    "unbalanced parenthesis": _JavaMessage("Unmatched closing ')'", -1),
    "unterminated character set": _JavaMessage("Unclosed character class", None),
    "nothing to repeat": _JavaMessage("Dangling meta character", 0),
    "multiple repeat": _JavaMessage("Dangling meta character", 0),
    "bad escape (end of pattern)": _JavaMessage("Unexpected internal error", None),
    "unexpected end of pattern": _JavaMessage("Unknown inline modifier", None),
}


def java_pattern(text: str) -> "re.Pattern[str]":
    """Compile a pattern. Raises Failure."""
    try:
        return re.compile(text)
    except re.error as error:
        raise Failure(_message(text, error), "java.util.regex.PatternSyntaxException") from None


def _message(text: str, error: re.error) -> str:
    kind = _RANGE if error.msg.startswith(_RANGE) else error.msg
    message = _JAVA_MESSAGES.get(kind, _JavaMessage(kind, 0))
    at = (error.pos or 0) + message.shift if message.shift is not None else len(text)
    words = message.text
    if words == "Dangling meta character":
        words += f" '{text[at]}'"
    if words == "Unclosed character class":
        at -= 1
    where = f" near index {at}" if at >= 0 else ""
    caret = f"\n{' ' * at}^" if 0 <= at < len(text) else ""
    return f"{words}{where}\n{text}{caret}"
