"""Parses the lines of a file as strings or as JSON."""

import json
import string
from typing import Any, Final

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.numbers import float_unless_lossy
from ottla.schemas.json_text import describe_depth

STRING: Final = Schema(Type.STRING)
CTRL_Z: Final = "\x1a"
"""The character with which DOS programs and Windows' `copy` end a file."""
BLANKS: Final = string.whitespace + CTRL_Z
SKIP: Final = object()
"""A sentinel that `parse` returns for lines that don't produce a record."""


class Incomplete(DataError):
    """The record continues on the next line."""


class NotCsv(DataError):
    """A row has invalid quotes or line breaks, so there is no way to tell where it ends."""


class Lines:
    """Parses each line as a plain string."""

    schema: Schema | None = STRING

    def parse(self, text: str) -> Any:
        """Parse a record's line or lines into its value, raising DataError if they are invalid."""
        if text.startswith(CTRL_Z) and self.is_blank(text):
            return SKIP
        return text.rstrip(CTRL_Z).rstrip("\r\n")

    def is_blank(self, text: str) -> bool:
        """Return whether `text` can follow a record on its line without changing the record."""
        return not text.strip("\r\n" + CTRL_Z)

    def is_complete(self, text: str) -> bool:
        """Return whether a line without a line break is certain to contain its whole record."""
        del text
        return False


class JsonLines(Lines):
    """Parses each non-blank line as JSON."""

    schema = None

    def parse(self, text: str) -> Any:
        if self.is_blank(text):
            return SKIP
        try:
            return json.loads(
                text.rstrip(CTRL_Z), parse_float=float_unless_lossy, parse_constant=_reject_constant
            )
        except RecursionError:
            raise DataError(f"The line {describe_depth(text)}.") from None
        except (ValueError, ArithmeticError):
            raise DataError("The line is not JSON.") from None

    def is_blank(self, text: str) -> bool:
        return not text.strip().strip(BLANKS)

    def is_complete(self, text: str) -> bool:
        if not text.rstrip(" \t" + CTRL_Z).endswith(
            ("}", "]")
        ):  # a number, for example, could get more digits
            return False
        try:
            self.parse(text)
        except DataError:
            return False
        return True


def _reject_constant(constant: str) -> None:
    raise ValueError(constant)
