"""Link a source to the SQL sink, either in test drivers (fast) or in a real worker that can be killed."""

import asyncio
import signal
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ottla.client.core.consumer.record import ConsumerRecord
from ottla.connect import Source
from ottla.connect.api.snapshot_source import SnapshotRequest
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.testing import SinkDriver, SourceDriver
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess

Keys = Mapping[str, str]


def request(source: SourceDriver, action: Any, *tables: str) -> None:
    """Store a request, as a worker does. The next task applies it."""
    source.restart()
    asyncio.run(source.advance(*SnapshotRequest(action, list(tables)).as_offset(0)))
    source._make_durable(source._buffer.popleft())


class InDrivers:
    def __init__(self, source: type[Source], source_keys: Keys, sink_keys: Keys) -> None:
        self._source = SourceDriver(source, source_keys, timeout_ms=60_000)
        self._sink = SinkDriver(SqlSink, sink_keys, timeout_ms=60_000)

    def advance(self, count: int | None = None) -> None:
        """Move some records. They are committed by the next call, so a kill repeats them."""
        self._sink.commit()
        for record in self._source.read(count) if count else self._source.poll():
            encoded = self._source._pipeline.encode(record)
            assert encoded is not None
            topic, key, value, headers, *_ = encoded
            self._sink._log.append(
                ConsumerRecord(topic, 0, len(self._sink._log), 0, key, value, tuple(headers))
            )
        self._sink.write()

    def follow_warning(self) -> None:
        """Request a snapshot if the status names the table, as an operator would."""
        if "public.t (" in (self._source.warning or ""):
            request(self._source, "snapshot", "public.t")

    def kill(self) -> None:
        self._source.restart()
        self._sink.restart()

    def close(self) -> None:
        self._source.close()
        self._sink.close()


class InWorker:
    def __init__(
        self, worker: WorkerProcess, source: type[Source], source_keys: Keys, sink_keys: Keys
    ) -> None:
        self._worker = worker
        self._names = [f"{side}-{sink_keys['topics']}" for side in ("from", "to")]
        worker.put(self._names[0], source.class_name, **source_keys)
        worker.put(self._names[1], SqlSink.class_name, **sink_keys)

    def advance(self, count: int | None = None) -> None:
        """Wait until both tasks run."""
        self._worker.expect(
            lambda: [task["state"] for name in self._names for task in self._worker.tasks(name)],
            equals=["RUNNING"] * 2,
        )

    def follow_warning(self) -> None:
        def trace() -> str:
            return "".join(task.get("trace", "") for task in self._worker.tasks(self._names[0]))

        if "public.t (" in (before := trace()):
            body = {"action": "snapshot", "tables": ["public.t"]}
            self._worker.request("POST", f"/ottla/connectors/{self._names[0]}/requests", body)
            with suppress(AssertionError):  # the next migration may cause the same warning
                wait_until(lambda: trace() != before, timeout_s=10)

    def kill(self) -> None:
        self._worker.stop(signal.SIGKILL)
        self._worker.start()

    def close(self) -> None:
        for name in self._names:
            self._worker.request("DELETE", f"/connectors/{name}")
