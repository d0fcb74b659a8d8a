"""Kafka's `FileStreamSinkConnector`."""

import os
import stat
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from ottla import KAFKA_VERSION
from ottla.config.settings import setting
from ottla.connect.api.connector import SelfReconnecting, Sink
from ottla.connect.api.errors import ConnectError, as_connect_error
from ottla.connect.api.records import SinkRecord
from ottla.connect.converters.string_converter import StringConverter
from ottla.connect.values.plain_form import plain_value
from ottla.host.system_calls import full_sync


class FileStreamSink(Sink, SelfReconnecting):
    """Appends each record's value to a file as a line of UTF-8. Lines may be repeated after a crash."""

    class_name = "org.apache.kafka.connect.file.FileStreamSinkConnector"
    plugin_version = KAFKA_VERSION

    file: Path | None = setting(default=None, importance="HIGH")
    """The file to append to. Defaults to the worker's standard output."""

    @property
    def uses_key(self) -> bool:
        return False

    @property
    def forwards_bytes(self) -> bool:
        return True

    def open(self) -> None:
        self._text = StringConverter()
        flags = os.O_RDWR | os.O_APPEND | os.O_CREAT
        self._descriptor = (
            os.dup(sys.stdout.fileno()) if self.file is None else os.open(self.file, flags, 0o666)
        )

        status = os.fstat(self._descriptor)
        self._is_on_disk = self.file is not None and stat.S_ISREG(status.st_mode)
        if self._is_on_disk and status.st_size and os.pread(self._descriptor, 1, status.st_size - 1) != b"\n":
            self._append(b"\n")  # finish a line that a full disk cut short; the record will be written again

    def write(self, records: Sequence[SinkRecord]) -> None:
        """Write all lines in a single call, so that they don't interleave with other tasks' lines."""
        if self._is_on_disk:
            self._reopen_if_rotated()
        self._append(b"\n".join([*map(self._line, records), b""]))

    def flush(self) -> None:
        if self._is_on_disk:
            full_sync(self._descriptor)

    def close(self) -> None:
        os.close(self._descriptor)

    def _reopen_if_rotated(self) -> None:
        """Reopen the file if it was rotated or deleted, so that records don't go to an unlinked file."""
        assert self.file is not None, "only files on disk are reopened"
        with suppress(FileNotFoundError):
            if os.path.samestat(self.file.stat(), os.fstat(self._descriptor)):
                return

        if not self.task.allows(self.file):
            raise ConnectError(f"{self.file} now points outside the worker's allowed.paths.")

        self.flush()
        old = self._descriptor
        self.open()
        os.close(old)

    def _line(self, record: SinkRecord) -> bytes:
        if isinstance(record.value, bytes):
            return record.value
        schema = record.value_schema
        line = self._text.serialize(record.topic, schema, plain_value(schema, record.value))
        return b"null" if line is None else line

    def _append(self, data: bytes) -> None:
        with as_connect_error():  # don't retry here: only `open` can repair a half-written line
            while data:
                data = data[os.write(self._descriptor, data) :]
