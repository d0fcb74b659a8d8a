"""Parses CSV rows (RFC 4180), and the lines that spreadsheets put around them."""

import csv
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.folder.csv_header import (
    NAME_THE_COLUMNS,
    Spellings,
    is_too_narrow,
    names_last_column,
    starts_with_header,
)
from ottla.connect.connectors.folder.formats import BLANKS, CTRL_Z, SKIP, STRING, Incomplete, Lines, NotCsv

_DELIMITERS: Final = ",;\t|"
_DECLARATION: Final = re.compile(r'"?sep=([^"\r\n])"?[,;\s]*', re.IGNORECASE)
_QUOTED_CELL: Final = re.compile(rf'(?<![^{_DELIMITERS}]) *+"(?:[^"]|"")*+"?')
_LINE_BREAKS: Final = re.compile(r"[\r\n]+")
_SAMPLED_ROWS: Final = 20


class Csv(Lines):
    """Parses each row of one file as a struct of strings. Without `columns`, a header names the fields.

    `ignores_quotes` and `title_lines` are None if the user hasn't set them. Ambiguous input is then invalid.
    """

    def __init__(
        self,
        delimiter: str | None,
        columns: Sequence[str],
        spellings: Spellings,
        *,
        is_empty_null: bool,
        ignores_quotes: bool | None,
        title_lines: int | None,
    ) -> None:
        self._delimiter = delimiter or ","
        self._detects_delimiter = delimiter is None and not columns
        self._spellings = spellings
        self._ignores_quotes = ignores_quotes
        self._quoting: Final = csv.QUOTE_NONE if ignores_quotes else csv.QUOTE_MINIMAL
        self._is_empty_null = is_empty_null
        self._title_lines = title_lines
        self._header: list[str] = []

        self.schema = self._struct_of(columns) if columns else None
        self.is_at_start = True
        """Whether the first row is still to come. Lines up to that row determine how the rest is parsed."""

    def parse(self, text: str) -> Any:
        text = text.rstrip(CTRL_Z)
        if self.is_at_start and (declared := _DECLARATION.fullmatch(text)):
            self._delimiter = declared[1]
            self._detects_delimiter = False
            return SKIP
        if self.schema is None:
            self._parse_header(text)
            return SKIP
        if not text.strip(BLANKS + self._delimiter):
            return SKIP

        self.is_at_start = False
        row = self._split(text, self._delimiter)
        if len(row) > 1 and not any(row):  # a blank row, from a program that quotes every cell
            return SKIP

        names = self.schema.fields
        if len(row) != len(names):
            raise DataError(
                f"The row has {len(row)} fields, but {'the header' if self._header else 'csv.columns'} has "
                f"{len(names)}. If no row fits, set csv.delimiter, or skip a title with csv.skip.lines."
            )
        is_doubtful = self._ignores_quotes is None and _LINE_BREAKS.search(text.rstrip("\r\n"))
        if is_doubtful and any(self._holds_rows(row, column) for column in range(len(row))):
            raise DataError(
                "A quoted cell spans lines that look like rows. Set csv.ignore.quotations to true if quotes "
                "are part of the data, or to false if this is one cell."
            )

        cells = [cell or None for cell in row] if self._is_empty_null else row
        return dict(zip(names, cells, strict=True))

    def check_header(self, following_lines: Iterable[str]) -> None:
        """Raise ConnectError if the header that was just parsed is a title, or is spelled differently."""
        if self._is_title(list(islice(following_lines, _SAMPLED_ROWS))):
            otherwise = (
                f"If that row is the header, {NAME_THE_COLUMNS if self._title_lines else 'set it to 0'}."
            )
            raise ConnectError(
                "The first row seems to be a title. Set csv.skip.lines to the number of lines above the "
                f"header. {otherwise}"
            )
        self._spellings.check(self._header)

    def _parse_header(self, text: str) -> None:
        if not text.strip(f'{BLANKS}{_DELIMITERS}{self._delimiter}"'):
            return

        delimiter = self._find_delimiter(text) if self._detects_delimiter else self._delimiter
        names = self._split(text, delimiter, skips_spaces=delimiter != " ")
        self._delimiter = delimiter
        self._header = [name.strip() for name in names]
        self.schema = self._struct_of(_unique_names(self._header))
        self.is_at_start = False

    def _find_delimiter(self, header: str) -> str:
        unquoted = header if self._ignores_quotes else _QUOTED_CELL.sub("", header)
        found = [delimiter for delimiter in _DELIMITERS if delimiter in unquoted]
        # With another delimiter, spreadsheets don't quote the comma in a name such as `Surname, first name`.
        comma_wins = unquoted.count(",") > unquoted.count(", ")
        if len(found) > 1 and not comma_wins:
            raise DataError(
                f"It has several possible delimiters: {' and '.join(map(repr, found))}. Set csv.delimiter, "
                "or csv.skip.lines if the line is a title."
            )
        return found[0] if found else ","

    def _holds_rows(self, row: list[str], column: int) -> bool:
        """Return whether a stray quote may have merged rows into a cell, as in `1,"open` above `2,5"`."""
        cell = row[column]
        if len(row) > 1 and cell.count(self._delimiter) == cell.count(self._delimiter + " "):
            return False  # prose, such as an address

        _, *later_lines = _LINE_BREAKS.split(cell + self._delimiter * (len(row) - 1 - column))
        return any(line and line.count(self._delimiter) == len(row) - 1 for line in later_lines)

    def _is_title(self, lines: list[str]) -> bool:
        header = self._header
        is_indexed = not header[0] and all(header[1:])  # a data frame's index column has no name
        if is_indexed or self._title_lines == 0:
            return False

        # A title of one cell doesn't reveal the delimiter.
        is_unknown = self._detects_delimiter and len(header) == 1
        for delimiter in _DELIMITERS if is_unknown else self._delimiter:
            with suppress(csv.Error):  # an invalid row is reported when it is parsed
                rows = list(csv.reader(lines, delimiter=delimiter, quoting=self._quoting))
                if is_too_narrow(header, rows) or names_last_column(header, rows):
                    return True
                if self._title_lines is None and starts_with_header(rows):  # too weak to overrule the user
                    return True
        return False

    def _split(self, text: str, delimiter: str, *, skips_spaces: bool = False) -> list[str]:
        rows = csv.reader(
            [text], delimiter=delimiter, quoting=self._quoting, skipinitialspace=skips_spaces, strict=True
        )
        try:
            return next(rows)
        except csv.Error as error:
            if "unexpected end of data" in str(error):
                raise Incomplete("A quoted field is missing its closing quote.") from None
            raise NotCsv(f"The row is not CSV: {error}.") from None

    def _struct_of(self, names: Sequence[str]) -> Schema:
        cell = STRING.as_optional() if self._is_empty_null else STRING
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
