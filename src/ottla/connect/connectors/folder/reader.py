"""Reads records from a single file, starting at a given position."""

import codecs
import os
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.connectors.folder.csv_format import Csv
from ottla.connect.connectors.folder.formats import SKIP, Incomplete, Lines, NotCsv
from ottla.connect.connectors.lines import PADDING, complete_lines, padding_size

_MARKS: Final = {codecs.BOM_UTF8: "utf-8", codecs.BOM_UTF16_LE: "utf-16-le", codecs.BOM_UTF16_BE: "utf-16-be"}
_HAS_NUL: Final = (
    "The line contains a NUL character. If the file is in UTF-16, set encoding to utf-16-le or utf-16-be."
)
_ATTEMPTS_PER_RECORD_MAX: Final = 1_000
"""The limit on attempts to parse one record.

A row with an open quote is parsed again after each line that may close the quote, which takes quadratic time.
"""


class ParsedRange(NamedTuple):
    """A range of bytes in a file, with its parsed value or its parse error."""

    data: bytes
    value: Any = SKIP
    rejection: str | None = None
    is_in_line: bool = False
    """Whether the range ends in the middle of a line."""


class Reader:
    """Reads one open file. A byte order mark, if present, overrides the configured encoding."""

    def __init__(
        self,
        descriptor: int,
        format_: Lines,
        *,
        encoding: str,
        record_bytes_max: int,
        skipped_lines: int,
    ) -> None:
        self._descriptor = descriptor
        self._skipped_lines = skipped_lines
        self._format = format_
        self._bytes_max = record_bytes_max - record_bytes_max % 2  # never split a UTF-16 code unit

        start = os.pread(descriptor, len(codecs.BOM_UTF32), 0)
        if start in (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE):
            raise ConnectError("The file is in UTF-32, which is not supported.")
        self._mark = next((mark for mark in _MARKS if start.startswith(mark)), b"")
        self.encoding = _MARKS.get(self._mark, codecs.lookup(encoding).name)

    def read(self, position: int, *, is_in_line: bool, is_finished: bool) -> Iterator[ParsedRange]:
        """Yield the ranges from `position` on. A finished file's last line doesn't need a line break."""
        size = os.fstat(self._descriptor).st_size
        start = self._find_content()
        if start is None:
            if is_finished:  # the file ends within the skipped lines
                yield from self._skip(position, size)
            return

        yield from self._skip(position, start)
        position = max(position, start)

        if position > start and self._is_at_start:
            self._reread_start(start, position)
        yield from self._ranges(position, is_in_line=is_in_line, is_finished=is_finished)

    def has_open_record(self, position: int) -> bool:
        """Return whether the bytes that `read` has left at `position` begin a record."""
        rest = os.pread(self._descriptor, self._bytes_max, position).decode(self.encoding, errors="replace")
        return not self._needs_header and not self._format.is_blank(rest.strip("\0"))

    def _find_content(self) -> int | None:
        """Return the position after the byte order mark and the skipped lines.

        Returns None if those lines are still incomplete. Skipped lines aren't parsed, because a title can
        contain a stray quote.
        """
        position = len(self._mark)
        remaining = self._skipped_lines
        while remaining:
            data = os.pread(self._descriptor, self._bytes_max, position)
            lines = complete_lines(data, self.encoding)[:remaining]
            if not lines and len(data) == self._bytes_max:
                raise ConnectError("A line skipped by csv.skip.lines is longer than record.max.bytes.")
            if not lines:
                return None

            position += sum(map(len, lines))
            remaining -= len(lines)
        return position

    def _skip(self, position: int, end: int) -> Iterator[ParsedRange]:
        while position < end and (
            data := os.pread(self._descriptor, min(end - position, self._bytes_max), position)
        ):
            yield ParsedRange(data)
            position += len(data)

    def _ranges(self, position: int, *, is_in_line: bool, is_finished: bool) -> Iterator[ParsedRange]:
        data = os.pread(self._descriptor, self._bytes_max, position)
        if is_finished and data == PADDING:  # `padding_size` leaves these bytes in case more NULs follow
            yield ParsedRange(data, is_in_line=is_in_line)
            return
        if not is_in_line and (size := padding_size(data, self.encoding)):
            yield ParsedRange(data[:size])
            return

        is_full = len(data) == self._bytes_max
        lines = complete_lines(data, self.encoding)
        rest = data[sum(map(len, lines)) :]
        if is_full and not lines:
            yield ParsedRange(data, rejection="The line is longer than record.max.bytes.", is_in_line=True)
            return

        starts_line = bool(lines) or not is_in_line
        is_last = not is_full and (is_finished or (starts_line and self._is_complete(rest)))
        lines += [rest] if rest and is_last else []
        if is_in_line and lines:
            yield self._rest_of_line(lines.pop(0), is_in_line=bool(rest) and is_last and not lines)

        index = 0
        while index < len(lines) and not lines[index].startswith(PADDING):  # the next read skips padding
            needed_header = self._needs_header
            parsed, count = self._parse(lines, index, may_grow=not is_last and (index > 0 or not is_full))
            if parsed is None:
                return
            index += count
            if needed_header and not self._needs_header:
                self._check_header(lines[index:] if is_last else [*lines[index:], rest])
            yield parsed._replace(is_in_line=True) if index == len(lines) and rest and is_last else parsed

    def _reread_start(self, position: int, end: int) -> None:
        """Parse a CSV file's first lines again, because they contain its delimiter and its header."""
        start = -1
        while start < position:
            start = position
            for parsed in self._ranges(start, is_in_line=False, is_finished=False):
                position += len(parsed.data)
                if not self._is_at_start or position >= end:
                    return

    def _check_header(self, following: list[bytes]) -> None:
        assert isinstance(self._format, Csv), "only CSV has a header"
        self._format.check_header(line.decode(self.encoding, errors="replace") for line in following)

    def _is_complete(self, line: bytes) -> bool:
        text = line.decode(self.encoding, errors="replace")
        return self._format.is_complete(text)

    def _rest_of_line(self, data: bytes, *, is_in_line: bool) -> ParsedRange:
        is_blank = self._format.is_blank(data.decode(self.encoding, errors="replace"))
        reason = "This is the rest of a line that was too long, or that had already been read."
        return ParsedRange(data, rejection=None if is_blank else reason, is_in_line=is_in_line)

    def _parse(self, lines: list[bytes], start: int, *, may_grow: bool) -> tuple[ParsedRange | None, int]:
        """Return the record that starts at `lines[start]`, and the number of lines that it spans.

        The record is None if it isn't complete yet.
        """
        end = start + 1
        reason = ""
        for _ in range(_ATTEMPTS_PER_RECORD_MAX):
            data = b"".join(lines[start:end])
            try:
                text = data.decode(self.encoding)
                if "\0" in text:
                    return self._reject(data, _HAS_NUL), end - start
                return ParsedRange(data, self._format.parse(text)), end - start
            except Incomplete as error:
                reason = str(error)
            except NotCsv as error:  # assume a stray quote, and parse the next lines as separate rows
                return self._reject(lines[start], str(error)), 1
            except DataError as error:
                return self._reject(data, str(error)), end - start
            except UnicodeDecodeError:
                reason = (
                    f"The line is not valid {self.encoding}. Set encoding, such as cp1252 for Excel's CSV."
                )
                return self._reject(data, reason), end - start

            end = next((index + 1 for index in range(end, len(lines)) if self._closes_quote(lines[index])), 0)
            if not end:
                return None if may_grow else self._reject(lines[start], reason), 1
        return self._reject(lines[start], reason), 1

    def _closes_quote(self, line: bytes) -> bool:
        return '"' in line.decode(self.encoding, errors="replace").replace('""', "")

    @property
    def _is_at_start(self) -> bool:
        return isinstance(self._format, Csv) and self._format.is_at_start

    @property
    def _needs_header(self) -> bool:
        return isinstance(self._format, Csv) and self._format.schema is None

    def _reject(self, data: bytes, reason: str) -> ParsedRange:
        if self._needs_header:  # otherwise the next row would become the header
            raise ConnectError(f"The header can't be read. {reason}")
        return ParsedRange(data, rejection=reason)
