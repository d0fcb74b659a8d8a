"""Kafka's `FileStreamSourceConnector`."""

import logging
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Final
from zlib import crc32

from ottla import KAFKA_VERSION
from ottla.client.runtime.ports import current_ports
from ottla.config.settings import check_not_empty, setting
from ottla.config.text_files import InvalidFile, decode_text, describe_invalid_line, is_utf_16
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.lines import complete_lines, padding_size

_STRING: Final = Schema(Type.STRING)
_READ_BYTES: Final = [2**17, 2**21, 2**26]
"""The read sizes to try, in order. The next size is used only when a line is too long for the current one."""
_MISSING_S_MAX: Final = 60
_TAIL_BYTES: Final = 256
_HEAD_BYTES: Final = 4096
_log = logging.getLogger("ottla.connect")


class FileStreamSource(Source):
    """Reads the complete lines of one UTF-8 file, and follows the file as it grows."""

    class_name = "org.apache.kafka.connect.file.FileStreamSourceConnector"
    plugin_version = KAFKA_VERSION
    can_resume_exactly = True

    file: Path | None = setting(default=None, importance="HIGH")
    """The file to read. It doesn't have to exist yet."""
    topic: str = setting(check=check_not_empty, importance="HIGH")
    """The topic to write the lines to."""
    batch_size: int = setting(default=2000, type="INT", importance="LOW")
    """The maximum number of lines per poll."""

    def open(self) -> None:
        if self.file is None:
            raise ConnectError("A task has no standard input. Set `file` to a path.")

        self._path = self.file
        self._descriptor = -1
        self._open_path = self.file
        self._counted_lines = (0, 0)
        """A position in the open file, and the number of lines before it."""
        self._last_seen_s = current_ports().wall_s()
        self._partition: Position = {"filename": str(self.file)}
        self._position = 0
        self._tail = b""
        """The last bytes read. If they change on disk, the file has been overwritten."""
        self._head: str | None = None
        """The length and checksum of the file's first bytes. The Java connector ignores this offset field."""

        # Compare paths, because the Java connector stores the name as configured, such as `./a`.
        for partition, offset in self.task.offsets():
            if Path(str(partition.get("filename"))) == self.file:
                self._position = offset.get("position", 0)
                self._partition = partition
                self._head = offset.get("head") if self._position else None

    def poll(self) -> list[SourceRecord]:
        records = []
        lines = self._read()[: max(1, self.batch_size)]
        self._tail = (self._tail + b"".join(lines[-_TAIL_BYTES:]))[-_TAIL_BYTES:]
        if lines:
            self._check_encoding()
            end = self._position + sum(map(len, lines))
            self._head = _head_of(self._descriptor, min(end, _HEAD_BYTES))

        for line in lines:
            content = line.rstrip(b"\r\n")
            try:
                value: str | bytes = decode_text(content, self._open_path)
                rejection = None
            except InvalidFile:
                value = content
                rejection = describe_invalid_line(self._open_path, self._line_number())

            self._position += len(line)
            records.append(
                SourceRecord(
                    topic=self.topic,
                    value=value,
                    value_schema=None if rejection else _STRING,
                    rejection=rejection,
                    source_partition=self._partition,
                    source_offset={"position": self._position, "head": self._head},
                )
            )
        return records

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1
            self._counted_lines = (0, 0)

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        if "position" not in offset:
            raise ConnectError("Offset objects should either be null or contain the key 'position'")
        if type(offset["position"]) is not int:
            raise ConnectError(
                "The value for the 'position' key in the offset is expected to be a Long value"
            )
        if offset["position"] < 0:
            raise ConnectError(
                "The value for the 'position' key in the offset should be a non-negative value"
            )

        if partition is None:
            raise ConnectError("Partition objects cannot be null")
        if "filename" not in partition:
            raise ConnectError("Partition objects should contain the key 'filename'")

    def _check_encoding(self) -> None:
        """Stop at a file in UTF-16, because some of its lines would pass for UTF-8."""
        first, line_feed, rest = os.pread(self._descriptor, _HEAD_BYTES, 0).partition(b"\n")
        if is_utf_16(first + line_feed + rest[:1]):  # a line feed has two bytes in UTF-16
            raise ConnectError(f"{self._open_path} is in UTF-16. Save it as UTF-8, or use FolderSource.")

    def _line_number(self) -> int:
        """Return the number of the line at the read position. Each call continues the previous count."""
        start, count = self._counted_lines
        for position in range(start, self._position, _READ_BYTES[0]):
            size = min(_READ_BYTES[0], self._position - position)
            data = os.pread(self._descriptor, size + 1, position)  # a CRLF may span two reads
            count += data.count(b"\n", 0, size) + data.count(b"\r", 0, size) - data.count(b"\r\n")
        self._counted_lines = (self._position, count)
        return count + 1

    def _read(self) -> list[bytes]:
        now_s = current_ports().wall_s()
        if self._descriptor < 0 and not self._open_file():
            if now_s - self._last_seen_s >= _MISSING_S_MAX:
                self.task.warn(f"The source is waiting for the file {self._path}, which does not exist.")
            return []

        self._last_seen_s = now_s
        self.task.warn(None)

        # Check for a replacement before reading, so that the last lines of the old file are not lost.
        is_replaced = self._is_replaced()
        while not self._tail.strip(b"\0") and (size := self._padding_size()):
            self._position = self._position + size
            self._tail = b"\0"

        for size in _READ_BYTES:
            data = os.pread(self._descriptor, size, self._position)
            if os.pread(self._descriptor, len(self._tail), self._position - len(self._tail)) != self._tail:
                is_replaced = True
                break
            if lines := complete_lines(data):
                return lines
            if len(data) < size:
                if is_replaced and data.strip(b"\0"):  # this line will never be completed
                    return [data]
                break
        else:
            raise ConnectError(
                f"The line at byte {self._position} of {self._path} is longer than {size} bytes."
            )

        if is_replaced:
            self._go_to_next_file()
        return []

    def _padding_size(self) -> int:
        return padding_size(os.pread(self._descriptor, _READ_BYTES[0], self._position))

    def _go_to_next_file(self) -> None:
        """Switch to the oldest file that was rotated after the open file, or else to the current file."""
        for path in self._newer_rotated_files():
            with suppress(FileNotFoundError):
                descriptor = os.open(path, os.O_RDONLY)
                if self._head is None or not self._has_head(descriptor):  # skip copies of the open file
                    self.close()
                    self._descriptor = descriptor
                    self._open_path = path
                    self._position = 0
                    self._tail = b""
                    self._head = None
                    return
                os.close(descriptor)
        self._start_over()

    def _newer_rotated_files(self) -> list[Path]:
        """Return the rotated files, such as `a.log.1`, that are newer than the open file, sorted by age."""
        open_status = os.fstat(self._descriptor)
        rotated = []
        with suppress(FileNotFoundError, PermissionError):
            # If the file was truncated in place, the rotated files are just copies of it.
            if os.path.samestat(open_status, self._path.stat()):
                return []

            for path in self._path.parent.iterdir():
                is_rotated = re.fullmatch(re.escape(self._path.name) + r"[._-][0-9._-]+", path.name)
                if is_rotated and path.is_file() and self.task.allows(path):
                    rotated.append((path.stat().st_mtime_ns, path))
        return [path for changed_ns, path in sorted(rotated) if changed_ns > open_status.st_mtime_ns]

    def _start_over(self) -> None:
        _log.warning("%s was replaced or truncated. Reading it from the start.", self._path)
        self.close()
        self._position = 0
        self._tail = b""
        self._head = None

    def _open_file(self) -> bool:
        if not self.task.allows(self._path):  # the file may have been replaced by a symbolic link
            raise ConnectError(f"The worker does not allow {self._path}. Add its directory to allowed.paths.")
        if self._path.exists() and not self._path.is_file():
            raise ConnectError(f"{self._path} is not a file. To read a directory, use FolderSource.")

        try:
            self._descriptor = os.open(self._path, os.O_RDONLY)
        except FileNotFoundError:
            return False

        self._open_path = self._path
        if not self._has_head(self._descriptor):
            self.close()
            if not self._open_rotated():
                self._start_over()
                return self._open_file()
        return True

    def _open_rotated(self) -> bool:
        """Open the rotated file that the offset refers to, such as `a.log.1`, so that we can finish it."""
        with suppress(PermissionError):
            for path in sorted(self._path.parent.iterdir()):
                if path.name.startswith(self._path.stem) and path.is_file() and self.task.allows(path):
                    with suppress(FileNotFoundError, PermissionError):
                        self._descriptor = os.open(path, os.O_RDONLY)
                        self._open_path = path
                        if self._has_head(self._descriptor):
                            return True
                        self.close()
        return False

    def _has_head(self, descriptor: int) -> bool:
        """Return whether a file's first bytes match the checksum in the offset.

        Offsets written by the Java connector or by an operator lack a checksum, so they match any file.
        """
        size = str(self._head).partition(":")[0]
        return not size.isdecimal() or _head_of(descriptor, min(int(size), _HEAD_BYTES)) == self._head

    def _is_replaced(self) -> bool:
        try:
            status = self._path.stat()
        except FileNotFoundError:
            return False
        return status.st_size < self._position or not os.path.samestat(status, os.fstat(self._descriptor))


def _head_of(descriptor: int, size: int) -> str:
    return f"{size}:{crc32(os.pread(descriptor, size, 0)):08x}"
