"""`FolderSource`, a connector that reads the files in a directory."""

import asyncio
import codecs
import csv
import os
from collections import deque
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final, Literal

from ottla import __version__
from ottla.client.runtime.ports import current_ports
from ottla.config.config_exception import ConfigException
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Header, Position, SourceRecord
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.folder.formats import SKIP, Csv, JsonLines, Lines
from ottla.connect.connectors.folder.hl7_reader import Hl7Reader
from ottla.connect.connectors.folder.mover import Mover
from ottla.connect.connectors.folder.reader import Reader
from ottla.connect.connectors.folder.tracker import TrackedFile, Tracker, is_unchanged
from ottla.connect.connectors.hl7.patient_key import PatientKey
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message

_GZIP_MAGIC: Final = b"\x1f\x8b\x08"


def _check_encoding(name: str) -> None:
    try:
        name = codecs.lookup(name).name
        is_like_ascii = "\r\n".encode(name) == b"\r\n"
    except LookupError:
        raise ValueError("There is no such encoding") from None
    if not is_like_ascii and name not in ("utf-16-le", "utf-16-be"):
        raise ValueError("Use an encoding such as utf-8, cp1252, utf-16-le or utf-16-be")


def _check_delimiter(text: str) -> None:
    if text != "tab" and (len(text) != 1 or text == '"'):
        raise ValueError("It must be one character, or the word tab")


def _check_columns(names: list[str]) -> None:
    if not all(names) or len(set(names)) < len(names):
        raise ValueError("The names must be unique and not empty")


class FolderSource(Source, PatientKey):
    """Reads each file in a directory once, following files that grow or are rotated.

    Files are never modified, and are only moved if you set `finished.path`. Each record carries a `file.name`
    header. Subdirectories, links and names that start with a dot are skipped.
    """

    class_name = "ottla.connect.FolderSource"
    plugin_version = __version__
    can_resume_exactly = True
    poll_interval_ms = 500

    folder: Path = setting(importance="HIGH")
    """The directory to watch."""
    topic: str = setting(check=check_not_empty, importance="HIGH")
    """The topic to write the records to."""
    pattern: str = "*"
    """A glob pattern for the files to read, such as `*.csv`. A file that gets renamed is still read to the
    end."""
    format: Literal["lines", "json", "csv", "hl7"] = "lines"
    """How to parse the files.

    `lines` reads each line as a string, and `json` parses each line as JSON. `csv` turns each row into a
    struct of strings, and `hl7` turns each HL7 v2 message into a record.
    """
    csv_delimiter: str = setting(default=",", check=_check_delimiter)
    """The character that separates the fields in a row, or `tab`."""
    csv_first_row_as_header: bool = True
    """Whether the first row contains the field names. If it doesn't, set `csv.columns`."""
    csv_columns: list[str] = setting(default=[], check=_check_columns)
    """The field names, in order, for files without a header."""
    csv_skip_lines: int = setting(default=0, at_least=0)
    """The number of lines to ignore at the start of each file, before the header or the first row."""
    csv_ignore_quotations: bool = False
    """Whether `"` is an ordinary character, for files that never quote their fields."""
    csv_null_field_indicator: Literal["NEITHER", "BOTH"] = "NEITHER"
    """Whether an empty cell becomes an empty string (`NEITHER`) or null (`BOTH`).

    Date and number columns need `BOTH`, which also turns a quoted empty string (`""`) into null.
    """
    encoding: str = setting(default="utf-8", check=_check_encoding)
    """The encoding of files without a byte order mark, such as `cp1252` or `utf-16-le`."""
    encoding_override: bool = False
    """Whether to use `encoding` for all HL7 messages, regardless of MSH-18. MSH-18 is corrected to match."""
    last_line_wait_ms: int = setting(default=60_000, at_least=-1)
    """How long a file must stay unchanged before a final line that lacks a line break is read.

    With `format=json`, a complete object or array is read at once. With -1, a line is never read without its
    line break.
    """
    finished_path: Path | None = None
    """An existing directory to move each file to, once all its records are stored in Kafka.

    The file must also have been unchanged for `last.line.wait.ms`. The directory must be on the same file
    system as `folder`. Don't use this setting for files that their writer keeps open or reopens.
    """
    record_max_bytes: int = setting(default=1_000_000, at_least=1024, at_most=2**28)
    """The maximum line length in bytes. Longer lines are treated as invalid records."""

    def __post_init__(self) -> None:
        if self.format == "hl7" and codecs.lookup(self.encoding).name.startswith("utf-16"):
            raise ConfigException("format=hl7 does not support UTF-16. Change the encoding setting.")

        if self.csv_columns and self.csv_first_row_as_header:
            raise ConfigException(
                "csv.columns is for files without a header. Set csv.first.row.as.header=false."
            )
        if not self.csv_columns and not self.csv_first_row_as_header:
            raise ConfigException("csv.columns is required with csv.first.row.as.header=false.")
        if self.format != "csv" and (self.csv_columns or self.csv_skip_lines or self._is_empty_null):
            raise ConfigException("csv.columns, csv.skip.lines and csv.null.field.indicator need format=csv.")
        if self.format != "csv" and self.csv_ignore_quotations:
            raise ConfigException("csv.ignore.quotations needs format=csv.")

        if self.finished_path is not None and self.last_line_wait_ms < 0:
            raise ConfigException("finished.path needs a last.line.wait.ms of 0 or more.")
        if self.finished_path == self.folder:
            raise ConfigException("finished.path is the same directory as folder. Use a subdirectory.")

    @property
    def _is_empty_null(self) -> bool:
        return self.csv_null_field_indicator == "BOTH"

    def open(self) -> None:
        csv.field_size_limit(max(csv.field_size_limit(), self.record_max_bytes))
        self._tracker = Tracker(self.folder, self.task.offsets())
        self._unread: deque[TrackedFile] = deque()
        self._unfinished: TrackedFile | None = None
        """The file whose last record is held back until `last.line.wait.ms` has passed.

        Newer files must not overtake this file.
        """
        self._was_unread: set[TrackedFile] = set()
        """The files that had unread bytes at the last scan."""
        self._growing: set[TrackedFile] = set()
        """The files that changed while they still had unread bytes."""
        self._changed_s: dict[TrackedFile, tuple[os.stat_result, float]] = {}
        """When each non-empty file was last seen to change.

        The file's mtime is not used for this, because it may come from another machine's clock.
        """

        self._mover = None
        if self.finished_path is not None:
            self._mover = Mover(self.folder, self.finished_path, self.task.allows)
            self._tracker.forget_moved(self._mover.recover)

    async def poll(self) -> list[SourceRecord]:
        now_s = current_ports().wall_s()
        if not self._unread:
            await asyncio.to_thread(self._scan, now_s)
            if self._mover is not None:
                await self._move_delivered(self._mover, now_s)
            for partition, offset in self._tracker.pop_changes(now_s):
                await self.task.advance(partition, offset)
        return await asyncio.to_thread(self._next_records, now_s) if self._unread else []

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        types = {"filename": str, "position": int, "checksum": int}
        if partition is None or any(type(offset.get(key)) is not expected for key, expected in types.items()):
            raise ConnectError(
                f"An offset needs the fields {', '.join(types)}. To read a file again, delete its offset."
            )

    def _scan(self, now_s: float) -> None:
        self._unread += self._tracker.scan(self._is_wanted, now_s)
        before = self._changed_s
        files = [*self._unread, *self._tracker.fully_read()]
        self._changed_s = {file: self._last_change(file, now_s) for file in files}

        still_unread = self._was_unread.intersection(self._unread)
        self._growing = {
            file for file in still_unread if file in self._growing or before[file] != self._changed_s[file]
        }
        self._was_unread = set(self._unread)

    async def _move_delivered(self, mover: Mover, now_s: float) -> None:
        delivered = [
            file
            for file in self._tracker.fully_read()
            if self._has_waited(file, now_s) and self.task.stored_offset(file.partition) == file.offset
        ]
        moved = await asyncio.to_thread(mover.move, delivered)
        self._tracker.forget_moved(lambda file: file in moved)
        self.task.warn(mover.warning)

    def _has_waited(self, file: TrackedFile, now_s: float) -> bool:
        _, changed_s = self._changed_s[file]
        return 0 <= self.last_line_wait_ms <= (now_s - changed_s) * 1000

    def _next_records(self, now_s: float) -> list[SourceRecord]:
        """Read the next records from the oldest file that has an unread record."""
        while self._unread:
            position = self._unread[0].position
            if records := self._read(self._unread[0], now_s):
                return records
            if self._unread[0].position == position and self._unread.popleft() is self._unfinished:
                self._unread.clear()
        return []

    def _is_wanted(self, name: str) -> bool:
        return fnmatchcase(name, self.pattern)

    def _last_change(self, file: TrackedFile, now_s: float) -> tuple[os.stat_result, float]:
        assert file.seen is not None, "the scan sets `seen` on every file that it returns"
        previous = self._changed_s.get(file)
        return (
            previous if previous is not None and is_unchanged(previous[0], file.seen) else (file.seen, now_s)
        )

    def _read(self, file: TrackedFile, now_s: float) -> list[SourceRecord]:
        path = self.folder / file.name
        seen, _ = self._changed_s[file]

        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        except FileNotFoundError:
            return []

        try:
            status = os.fstat(descriptor)
            if not os.path.samestat(seen, status) or file.read_edges(descriptor) != file.edges:
                return []  # the next scan will work out what happened
            if file.position >= seen.st_size:
                return []  # stop here, so that a constantly growing file can't starve the others
            if os.pread(descriptor, len(_GZIP_MAGIC), 0) == _GZIP_MAGIC:
                raise ConnectError(
                    "The file is compressed with gzip, which is not supported. "
                    "To ignore compressed files, set a pattern that doesn't match them."
                )

            has_waited = self._has_waited(file, now_s)
            records = self._parse_records(
                file, descriptor, is_finished=has_waited and is_unchanged(seen, status)
            )
            file.edges = file.read_edges(descriptor)

            if self.format == "csv":
                # Don't wait for a growing file: it may never be finished, and would block the others.
                is_waiting = file.position < seen.st_size and self.last_line_wait_ms >= 0 and not has_waited
                self._unfinished = file if is_waiting and file not in self._growing else None
        except ConnectError as error:
            raise ConnectError(f"{path}: {error} Correct the file, or move it away.") from None
        finally:
            os.close(descriptor)
        return records

    def _parse_records(self, file: TrackedFile, descriptor: int, *, is_finished: bool) -> list[SourceRecord]:
        format_ = self._new_format()
        records = []
        headers = (Header("file.name", file.printable_name, Schema(Type.STRING)),)
        reader = self._new_reader(descriptor, format_)
        is_skipped = False

        for parsed in reader.read(file.position, is_in_line=file.is_in_line, is_finished=is_finished):
            file.advance(parsed.data, is_in_line=parsed.is_in_line)
            is_skipped = parsed.rejection is None and parsed.value is SKIP
            if not is_skipped:
                key = None
                value = parsed.value
                if isinstance(value, Message):
                    key = self.key_of(value)
                    value = to_json(value)
                records.append(
                    SourceRecord(
                        topic=self.topic,
                        key=key,
                        value=value if parsed.rejection is None else parsed.data,
                        value_schema=format_.schema if parsed.rejection is None else None,
                        headers=headers,
                        source_partition=file.partition,
                        source_offset=file.offset,
                        rejection=parsed.rejection,
                        original=parsed.data if self.format == "hl7" else None,
                    )
                )

        if is_skipped:  # the last range was a header or a blank line, for example
            self._tracker.mark_changed(file)

        is_waiting = isinstance(reader, Hl7Reader) and reader.has_open_message and self.last_line_wait_ms >= 0
        self._unfinished = file if is_waiting else None
        return records

    def _new_reader(self, descriptor: int, format_: Lines) -> Reader | Hl7Reader:
        if self.format == "hl7":
            return Hl7Reader(
                descriptor,
                encoding=self.encoding,
                overrides=self.encoding_override,
                record_bytes_max=self.record_max_bytes,
            )
        return Reader(
            descriptor,
            format_,
            encoding=self.encoding,
            record_bytes_max=self.record_max_bytes,
            skipped_lines=self.csv_skip_lines,
            needs_line_break=self.last_line_wait_ms < 0,
        )

    def _new_format(self) -> Lines:
        if self.format == "csv":
            delimiter = "\t" if self.csv_delimiter == "tab" else self.csv_delimiter
            return Csv(
                delimiter,
                self.csv_columns,
                is_empty_null=self._is_empty_null,
                ignores_quotes=self.csv_ignore_quotations,
            )
        return JsonLines() if self.format in ("json", "hl7") else Lines()
