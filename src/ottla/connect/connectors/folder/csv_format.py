"""Parses CSV rows (RFC 4180), and the lines that spreadsheets put around them."""

import csv
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.folder.formats import BLANKS, CTRL_Z, SKIP, STRING, Incomplete, Lines, NotCsv

_DELIMITERS: Final = ",;\t|"
_DECLARATION: Final = re.compile(r'"?sep=([^"\r\n])"?[,;\s]*', re.IGNORECASE)
_QUOTED_CELL: Final = re.compile(rf'(?<![^{_DELIMITERS}]) *+"(?:[^"]|"")*+"?')
_LINE_BREAKS: Final = re.compile(r"[\r\n]+")
_SAMPLED_ROWS: Final = 20
_NAME_THE_COLUMNS: Final = (
    "skip it with csv.skip.lines, and set csv.columns, csv.delimiter and csv.first.row.as.header=false"
)


class Spellings:
    """The headers that a task has read. Field names are case-sensitive, so `ID` wouldn't update `id`."""

    def __init__(self) -> None:
        self._headers: set[frozenset[str]] = set()

    def check(self, names: Sequence[str]) -> None:
        """Raise ConnectError if an earlier header of the same table had a name in another letter case."""
        header = frozenset(names)
        if header not in self._headers and any(_is_respelled(header, earlier) for earlier in self._headers):
            raise ConnectError(
                "The header differs from an earlier file's in letter case, which would rename the fields. To "
                f"accept that, restart the task. To ignore the header, {_NAME_THE_COLUMNS}."
            )
        self._headers.add(header)


class Csv(Lines):
    """Parses each row of one file as a struct of strings. Without `columns`, a header names the fields."""

    def __init__(
        self,
        delimiter: str | None,
        columns: Sequence[str],
        spellings: Spellings,
        *,
        is_empty_null: bool,
        ignores_quotes: bool,
    ) -> None:
        self._delimiter = delimiter or ","
        self._detects_delimiter = delimiter is None and not columns
        self._spellings = spellings
        self._ignores_quotes = ignores_quotes
        self._quoting: Final = csv.QUOTE_NONE if ignores_quotes else csv.QUOTE_MINIMAL
        self._is_empty_null = is_empty_null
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
        spans_lines = _LINE_BREAKS.search(text.rstrip("\r\n"))
        if spans_lines and any(self._holds_rows(row, column) for column in range(len(row))):
            raise DataError(
                "A quoted cell spans lines that each look like a whole row. If quotes are part of the data, "
                "set csv.ignore.quotations=true. If it is one cell, add a space after each delimiter in it."
            )

        cells = [cell or None for cell in row] if self._is_empty_null else row
        return dict(zip(names, cells, strict=True))

    def check_header(self, following_lines: Iterable[str]) -> None:
        """Raise ConnectError if the header that was just parsed is a title, or is spelled differently."""
        if self._is_title(list(islice(following_lines, _SAMPLED_ROWS))):
            raise ConnectError(
                "The first row seems to be a title, because the rows below it have more cells. Set "
                "csv.skip.lines to the number of lines above the header. If that row is the header, set "
                f"csv.delimiter, or {_NAME_THE_COLUMNS}."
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
        """Return whether a stray quote has merged whole rows into a cell, as in `1,"open` above `2,5"`."""
        cell = row[column]
        if cell.count(self._delimiter) == cell.count(self._delimiter + " "):  # prose, such as an address
            return False

        lines = _LINE_BREAKS.split(
            self._delimiter * column + cell + self._delimiter * (len(row) - 1 - column)
        )
        return len(lines) > 1 and all(line.count(self._delimiter) == len(row) - 1 for line in lines)

    def _is_title(self, lines: list[str]) -> bool:
        """Return whether `lines` fill twice as many columns as the header names, or hold the real header."""
        if not self._header[0] and all(self._header[1:]):  # a data frame's index column has no name
            return False

        # A title of one cell doesn't reveal the delimiter.
        is_unknown = self._detects_delimiter and len(self._header) == 1
        named = _filled(self._header)
        for delimiter in _DELIMITERS if is_unknown else self._delimiter:
            with suppress(csv.Error):  # an invalid row is reported when it is parsed
                rows = list(csv.reader(lines, delimiter=delimiter, quoting=self._quoting))
                if not self._header[-1] and _names_column(rows, len(self._header) - 1):
                    return True

                widths = [width for width in map(_filled, rows) if width]
                wide = sum(width >= 2 * named for width in widths)

                # Spreadsheets pad a title with empty cells. Without that evidence, one wide row among others
                # is just an invalid row, or a value that contains a semicolon.
                is_padded = named < len(self._header)
                if wide and (is_padded or wide == len(widths) or wide >= max(2, len(widths) / 2)):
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


def _is_respelled(header: frozenset[str], earlier: frozenset[str]) -> bool:
    """Return whether two headers share most of the shorter one's names, but not all in the same case."""
    shared = set(map(str.casefold, header)) & set(map(str.casefold, earlier))
    return 2 * len(shared) > min(len(header), len(earlier)) and len(header & earlier) < len(shared)


def _names_column(rows: list[list[str]], column: int) -> bool:
    """Return whether the first row that fills `column` can be a header: it starts without an id or date."""
    row = next((row for row in rows if _filled(row[column : column + 1])), None)
    return row is not None and not any(map(str.isdigit, row[0]))


def _filled(row: list[str]) -> int:
    return sum(1 for cell in row if cell.strip(BLANKS))


def _unique_names(header: list[str]) -> list[str]:
    """Return unique field names by appending the column number to empty or repeated names."""
    names: dict[str, None] = {}
    for number, name in enumerate(header, 1):
        unique = name
        while not unique or unique in names:
            unique += f"_{number}"
        names[unique] = None
    return list(names)
