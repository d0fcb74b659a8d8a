"""Notices a CSV header that would give the fields wrong names: a title, or a change of letter case."""

import json
from collections.abc import Sequence
from itertools import takewhile
from typing import Final

import msgspec

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position
from ottla.connect.connectors.folder.formats import BLANKS

NAME_THE_COLUMNS: Final = (
    "skip it with csv.skip.lines, and set csv.columns, csv.delimiter and csv.first.row.as.header=false"
)
SPELLINGS_PARTITION: Final = {"csv": "headers"}
_HEADERS_MAX: Final = 16

Rows = list[list[str]]


class Spellings:
    """The latest different headers. Field names are case-sensitive, so `ID` wouldn't update `id`.

    They are stored in an offset, because the worker restarts a failed task by itself.
    """

    def __init__(self, offset: Position | None) -> None:
        self.offset = offset
        self._headers = [] if offset is None else stored_headers(offset)

    def check(self, names: Sequence[str]) -> None:
        """Raise ConnectError if an earlier header of the same table had a name in another letter case."""
        header = frozenset(names)
        if header in self._headers:
            return
        if any(_is_respelled(header, earlier) for earlier in self._headers):
            raise ConnectError(
                "The header differs from an earlier file's in letter case, which would rename the fields. To "
                f"accept that, delete the offset of {json.dumps(SPELLINGS_PARTITION)}. To ignore the header, "
                f"{NAME_THE_COLUMNS}."
            )
        self._headers = [*self._headers, header][-_HEADERS_MAX:]
        self.offset = {"names": json.dumps([sorted(header) for header in self._headers])}


def stored_headers(offset: Position) -> list[frozenset[str]]:
    """Return the headers in an offset of `Spellings`. Raises ConnectError if it is malformed."""
    try:
        return msgspec.json.decode(str(offset.get("names")), type=list[frozenset[str]])
    except msgspec.DecodeError:
        raise ConnectError(
            "The offset of the CSV headers is malformed. Copy it unchanged from the other connector. To "
            "forget the headers, delete their offset."
        ) from None


def is_too_narrow(header: list[str], rows: Rows) -> bool:
    """Return whether `rows` fill twice as many columns as the header names."""
    widths = [width for width in map(_filled, rows) if width]
    wide = sum(width >= 2 * _filled(header) for width in widths)

    # Spreadsheets pad a title with empty cells. Without that evidence, one wide row among others is just an
    # invalid row, or a value that contains a semicolon.
    is_padded = not all(header)
    return wide > 0 and (is_padded or wide == len(widths) or wide >= max(2, len(widths) / 2))


def names_last_column(header: list[str], rows: Rows) -> bool:
    """Return whether the header's last cell is empty, and a row without an id or date is first to fill it."""
    column = len(header) - 1
    row = next((row for row in rows if _filled(row[column : column + 1])), None)
    return not header[column] and row is not None and not _has_id(row)


def starts_with_header(rows: Rows) -> bool:
    """Return whether `rows` start with words only, above a column that is all numbers or dates."""
    rows = [row for row in rows if _filled(row)]
    worded = list(takewhile(lambda row: not _has_id(row) and not any(map(_is_numeric, row)), rows))
    if not worded or _filled(worded[-1]) < len(worded[-1]):
        return False
    return any(all(map(_is_numeric, column)) for column in zip(*rows[len(worded) :], strict=False))


def _filled(row: list[str]) -> int:
    return sum(1 for cell in row if cell.strip(BLANKS))


def _has_id(row: list[str]) -> bool:
    return any(map(str.isdigit, row[0]))


def _is_numeric(cell: str) -> bool:
    return cell.lstrip(" +-")[:1].isdigit()


def _is_respelled(header: frozenset[str], earlier: frozenset[str]) -> bool:
    """Return whether two headers share most of the shorter one's names, but not all in the same case."""
    shared = set(map(str.casefold, header)) & set(map(str.casefold, earlier))
    return 2 * len(shared) > min(len(header), len(earlier)) and len(header & earlier) < len(shared)
