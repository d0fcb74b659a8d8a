"""Parses the lines of a file as strings, JSON, or CSV rows (RFC 4180)."""

import csv
import json
from collections.abc import Sequence
from decimal import Decimal
from typing import Any, Final

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type

_STRING: Final = Schema(Type.STRING)
SKIP: Final = object()
"""A sentinel that `parse` returns for lines that don't produce a record."""


class Incomplete(DataError):
    """The record continues on the next line."""


class NotCsv(DataError):
    """A row has invalid quotes or line breaks, so there is no way to tell where it ends."""


class Lines:
    """Parses each line as a plain string."""

    schema: Schema | None = _STRING

    def parse(self, text: str) -> Any:
        """Parse a record's line or lines into its value, raising DataError if they are invalid."""
        return text.rstrip("\r\n")

    def is_blank(self, text: str) -> bool:
        """Return whether `text` can follow a record on its line without changing the record."""
        return not text.strip("\r\n")

    def is_complete(self, text: str) -> bool:
        """Return whether a line without a line break is certain to contain its whole record."""
        del text
        return False


class JsonLines(Lines):
    """Parses each non-blank line as JSON."""

    schema = None

    def parse(self, text: str) -> Any:
        try:
            return (
                json.loads(text, parse_float=_parse_fraction, parse_constant=_reject_constant)
                if text.strip()
                else SKIP
            )
        except (ValueError, ArithmeticError, RecursionError):
            raise DataError("The line is not JSON.") from None

    def is_blank(self, text: str) -> bool:
        return not text.strip()

    def is_complete(self, text: str) -> bool:
        if not text.rstrip(" \t").endswith(("}", "]")):  # a number, for example, could get more digits
            return False
        try:
            self.parse(text)
        except DataError:
            return False
        return True


class Csv(Lines):
    """Parses each row as a struct of strings. Without `columns`, the first row supplies the field names."""

    def __init__(
        self, delimiter: str, columns: Sequence[str], *, is_empty_null: bool, ignores_quotes: bool
    ) -> None:
        self._delimiter = delimiter
        self._quoting: Final = csv.QUOTE_NONE if ignores_quotes else csv.QUOTE_MINIMAL
        self._is_empty_null = is_empty_null
        self._named_by = "csv.columns" if columns else "the header"
        self.schema = self._struct_of(columns) if columns else None

    def parse(self, text: str) -> Any:
        try:
            row = next(csv.reader([text], delimiter=self._delimiter, quoting=self._quoting, strict=True))
        except csv.Error as error:
            if "unexpected end of data" in str(error):
                raise Incomplete("A quoted field is missing its closing quote.") from None
            raise NotCsv(f"The row is not CSV: {error}.") from None

        if not row:
            return SKIP
        if self.schema is None:
            self.schema = self._struct_of(_unique_names(row))
            return SKIP

        names = self.schema.fields
        if len(row) != len(names):
            raise DataError(f"The row has {len(row)} fields, but {self._named_by} has {len(names)}.")
        cells = [cell or None for cell in row] if self._is_empty_null else row
        return dict(zip(names, cells, strict=True))

    def _struct_of(self, names: Sequence[str]) -> Schema:
        cell = _STRING.as_optional() if self._is_empty_null else _STRING
        return Schema(Type.STRUCT, fields=dict.fromkeys(names, cell))


def _unique_names(header: list[str]) -> list[str]:
    """Return unique field names by appending the column number to empty or repeated names."""
    names: dict[str, None] = {}
    for number, name in enumerate(header, 1):
        unique = name
        while not unique or unique in names:
            unique += f"_{number}"
        names[unique] = None
    return list(names)


def _parse_fraction(text: str) -> float | Decimal:
    """Parse a number as a float, or as a Decimal if a float would lose digits.

    Some programs print floats with 17 digits, so that form also counts as a float.
    """
    number = float(text)
    if repr(number) == text:
        return number
    exact = Decimal(text)
    return number if exact in (Decimal(repr(number)), Decimal(f"{number:.17g}")) else exact


def _reject_constant(constant: str) -> None:
    raise ValueError(constant)
