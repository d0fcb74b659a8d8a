"""`FolderSource`, a connector that reads the files in a directory."""

import codecs
import csv
import os
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Literal

from ottla import __version__
from ottla.config.config_exception import ConfigException
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Header, Position, SourceRecord
from ottla.connect.connectors.folder.csv_format import Csv
from ottla.connect.connectors.folder.csv_header import SPELLINGS_PARTITION, Spellings, stored_headers
from ottla.connect.connectors.folder.delivery import Delivery, Parsed
from ottla.connect.connectors.folder.file_kinds import START_BYTES, check_kind, is_system_file, is_temporary
from ottla.connect.connectors.folder.formats import SKIP, STRING, JsonLines, Lines
from ottla.connect.connectors.folder.hl7_reader import Hl7Reader
from ottla.connect.connectors.folder.reader import Reader
from ottla.connect.connectors.folder.tracked_file import OPTIONAL_NUMBERS, TrackedFile, printable
from ottla.connect.connectors.folder.waiting import Waiting
from ottla.connect.connectors.hl7.patient_key import PatientKey
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message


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
    header. Subdirectories, links, names that start with a dot, and the files that Windows and Office create
    for themselves are skipped.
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
    """A glob pattern for the files to read, such as `*.csv`, in any letter case. A file that gets renamed
    is still read to the end. Temporary names, such as `.part` or `.tmp`, only match if the pattern ends with
    such an extension."""
    format: Literal["lines", "json", "csv", "hl7"] = "lines"
    """How to parse the files.

    `lines` reads each line as a string, and `json` parses each line as JSON. `csv` turns each row into a
    struct of strings, and `hl7` turns each HL7 v2 message into a record. A JSON number that is too precise
    for a `float` becomes a `Decimal`. NUL padding before a line is skipped, but any other NUL makes the line
    invalid.
    """
    csv_delimiter: str | None = setting(default=None, check=_check_delimiter)
    """The character that separates the fields in a row, or `tab`.

    By default, it is a comma, unless the header has none and contains `;`, a tab or `|`. A first line such as
    `sep=;` overrides this setting.
    """
    csv_first_row_as_header: bool = True
    """Whether the first row contains the field names. If it doesn't, set `csv.columns`."""
    csv_columns: list[str] = setting(default=[], check=_check_columns)
    """The field names, in order, for files without a header."""
    csv_skip_lines: int | None = setting(default=None, at_least=0)
    """The number of lines to ignore at the start of each file, before the header or the first row.

    If this isn't set, the task fails at a header that looks like a title.
    """
    csv_ignore_quotations: bool | None = None
    """Whether `"` is an ordinary character, for files that never quote their fields.

    If this isn't set, a quoted cell is invalid if it spans lines that look like rows.
    """
    csv_null_field_indicator: Literal["NEITHER", "BOTH"] = "NEITHER"
    """Whether an empty cell becomes an empty string (`NEITHER`) or null (`BOTH`).

    Date and number columns need `BOTH`, which also turns a quoted empty string (`""`) into null.
    """
    encoding: str = setting(default="utf-8", check=_check_encoding)
    """The encoding of files without a byte order mark, such as `cp1252` or `utf-16-le`."""
    encoding_override: bool = False
    """Whether to use `encoding` for all HL7 messages, regardless of MSH-18. MSH-18 is corrected to match."""
    last_line_wait_ms: int | None = setting(default=None, at_least=-1)
    """How long a file must stay unchanged to count as complete, or -1 if the files are logs.

    A last record without its end is read once its file is complete, and newer files wait for it. In a log, it
    is never read. If this isn't set, the task fails when it would have to guess.
    """
    finished_path: Path | None = None
    """An existing directory to move each file to, once all its records are stored in Kafka.

    Only complete files are then read, so `last.line.wait.ms` must be 0 or more. The directory must be on the
    same file system as `folder`.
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

        if self.finished_path is not None and (self.last_line_wait_ms is None or self.last_line_wait_ms < 0):
            raise ConfigException(
                "finished.path needs a last.line.wait.ms of 0 or more: 0 if files are complete when they "
                "appear, or else the longest pause in an upload."
            )
        if self.finished_path == self.folder:
            raise ConfigException("finished.path is the same directory as folder. Use a subdirectory.")

    @property
    def _is_empty_null(self) -> bool:
        return self.csv_null_field_indicator == "BOTH"

    def open(self) -> None:
        csv.field_size_limit(max(csv.field_size_limit(), self.record_max_bytes))
        self._spellings = Spellings(self.task.offset(SPELLINGS_PARTITION))
        self._delivery = Delivery(
            self.task,
            self.folder,
            self.finished_path,
            Waiting(self.last_line_wait_ms),
            is_wanted=self._is_wanted,
            parse=self._parse,
            is_ordered=self.format in ("csv", "hl7"),
        )

    async def poll(self) -> list[SourceRecord]:
        records = await self._delivery.poll()
        if self._spellings.offset != self.task.offset(SPELLINGS_PARTITION):
            await self.task.advance(SPELLINGS_PARTITION, self._spellings.offset)
        return records

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        if partition == SPELLINGS_PARTITION:
            stored_headers(offset)
            return

        required = {"filename": str, "position": int, "checksum": int}
        types = dict.fromkeys(OPTIONAL_NUMBERS & offset.keys(), int) | required
        if partition is None or any(type(offset.get(key)) is not expected for key, expected in types.items()):
            raise ConnectError(
                f"An offset needs the fields {', '.join(required)}. To read a file again, delete its offset."
            )

    def _is_wanted(self, name: str) -> bool:
        if is_system_file(name) or (is_temporary(name) and not is_temporary(self.pattern)):
            return False
        return fnmatchcase(name.casefold(), self.pattern.casefold())

    def _parse(self, file: TrackedFile, descriptor: int, is_finished: bool) -> Parsed:
        """Read a file's next records, and advance its position."""
        if file.position < START_BYTES:
            # Without a header, a CSV file's first cell may be JSON.
            readable_formats = {self.format, "json"} if self.csv_columns else {self.format}
            check_kind(os.pread(descriptor, START_BYTES, 0), readable_formats)

        format_ = self._new_format()
        reader = self._new_reader(descriptor, format_)
        name = printable(file.name)
        headers = (Header("file.name", name, STRING),)
        start = file.position
        records = []

        for parsed in reader.read(start, is_in_line=file.is_in_line, is_finished=is_finished):
            key, value, rejection = None, parsed.value, parsed.rejection
            if rejection is not None:
                value = parsed.data
                rejection = f"{file.path}, line {file.line_number(descriptor, reader.encoding)}: {rejection}"
            elif isinstance(value, Message):
                key, value = self.key_of(value), to_json(value)

            file.advance(parsed.data, is_record=value is not SKIP, is_in_line=parsed.is_in_line)
            if value is not SKIP:
                records.append(
                    SourceRecord(
                        topic=self.topic,
                        key=key,
                        value=value,
                        value_schema=format_.schema if rejection is None else None,
                        headers=headers,
                        source_partition=file.partition,
                        source_offset=file.offset,
                        rejection=rejection,
                        original=parsed.data if self.format == "hl7" else None,
                    )
                )
        return Parsed(records, has_open_record=file.position == start and reader.has_open_record(start))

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
            skipped_lines=self.csv_skip_lines or 0,
        )

    def _new_format(self) -> Lines:
        if self.format == "csv":
            delimiter = "\t" if self.csv_delimiter == "tab" else self.csv_delimiter
            return Csv(
                delimiter,
                self.csv_columns,
                self._spellings,
                is_empty_null=self._is_empty_null,
                ignores_quotes=self.csv_ignore_quotations,
                title_lines=self.csv_skip_lines,
            )
        return JsonLines() if self.format in ("json", "hl7") else Lines()
