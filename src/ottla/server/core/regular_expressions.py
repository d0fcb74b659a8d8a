"""Compiles clients' regular expressions (RE2 syntax) within bounded time and memory.

Unlike Python's `re` module, RE2 always matches in linear time.
"""

import re
from typing import Final, Protocol

_PROGRAM_BYTES_MAX: Final = 1024 * 1024
"""The memory limit for a compiled expression.

This is enough for the longest `name1|name2|...` alternation that the protocol allows.
"""
_WIDE_CLASSES_MAX: Final = 32
_WIDE_CLASS: Final = re.compile(r"\\[pP]|-\\x\{|-[^\x00-\xff]")
"""Matches Unicode classes and ranges beyond Latin-1, which RE2 expands before checking its limit."""
_CLASSES_MAX: Final = 1_000
_CLASS: Final = re.compile(r"\[|\\[dswDSW]")
"""Matches any character class. RE2 needs several microseconds to compile a case-insensitive class."""
_REPETITIONS_MAX: Final = 10_000
_REPETITION: Final = re.compile(r"\\x\{|\\.|\{(?:[0-9]+,)?([1-9][0-9]{0,2}|1000),?\}")
"""Matches an escape, or the largest count in `{n}`, `{n,}` or `{n,m}`.

RE2 expands repetitions before it checks its memory limit.
"""


class Pattern(Protocol):
    """A compiled regular expression."""

    @property
    def programsize(self) -> int:
        """The number of instructions. In the worst case, matching runs all of them for every byte."""

    def fullmatch(self, text: str, /) -> object:
        """Return None unless the whole string matches. Other threads can run during the match."""


def compile_expression(expression: str) -> Pattern:
    """Compile an expression. Raises ValueError with the reason if it is invalid or too large."""
    import re2

    if len(_WIDE_CLASS.findall(expression)) > _WIDE_CLASSES_MAX:
        raise ValueError(f"more than {_WIDE_CLASSES_MAX} Unicode classes")
    if len(_CLASS.findall(expression)) > _CLASSES_MAX:
        raise ValueError(f"more than {_CLASSES_MAX} character classes")
    if sum(int(count or 0) for count in _REPETITION.findall(expression)) > _REPETITIONS_MAX:
        raise ValueError(f"more than {_REPETITIONS_MAX} counted repetitions")

    options = re2.Options()
    options.max_mem = _PROGRAM_BYTES_MAX
    options.log_errors = False  # clients must not be able to fill the log with invalid expressions

    try:
        pattern: Pattern = re2.compile(expression, options)
    except re2.error as error:
        raise ValueError(str(error)) from error
    return pattern
