"""Connectors whose large records all fail. They create the file `done` after the last record."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

from ottla.connect import DataError, Retry, Sink, SinkRecord, Source, SourceRecord

RECORDS = 1000
RECORD_BYTES = 800_000


class BulkySource(Source):
    topic: str
    done: Path
    _count = 0

    async def poll(self) -> list[SourceRecord]:
        if self._count == RECORDS:
            self.done.touch()
            return []
        await asyncio.sleep(0.001)  # at most 800 MB per second, however fast the machine is
        self._count += 1
        return [SourceRecord(topic=self.topic, value="x" * RECORD_BYTES)]


class BulkySink(Sink):
    failure: str = ""
    done: Path
    _has_failed = False

    async def write(self, records: Sequence[SinkRecord]) -> None:
        if records[-1].offset == RECORDS:
            self.done.touch()

        match self.failure:
            case "invalid":
                raise DataError("The scan is blurred.")
            case "outage":
                self._has_failed = not self._has_failed
                if self._has_failed:
                    raise Retry("The archive is busy.")
            case "handled":
                try:
                    raise ConnectionResetError
                except OSError as error:
                    _last_error = error  # the frame and the exception now refer to each other
