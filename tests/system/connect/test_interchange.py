"""Tests that our worker and Apache Kafka's can each take over the other's connectors and offsets."""

from functools import partial
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.testing import Kafka
from tests.support.oracle.apache_kafka import PREVIOUS
from tests.system.connect.worker_process import WorkerProcess, distributed, lines_of

pytestmark = pytest.mark.needs(f"kafka-{PREVIOUS}")
TURNS = (False, True, False)
"""Whether Java's worker has the turn."""


def state_of(worker: WorkerProcess, name: str) -> str | None:
    status, body = worker.request("GET", f"/connectors/{name}/status")
    return body["connector"]["state"] if status == 200 else None


@pytest.mark.slow
@pytest.mark.parametrize("support", ["enabled", "disabled"])
def test_distributed_ottla_and_java_workers_can_take_over_from_each_other(
    support: str, tmp_path: Path, kafka: Kafka
) -> None:
    topic, source, sink = kafka.topic(), tmp_path / "source", tmp_path / "sink"
    properties = distributed(uuid4().hex) | {"exactly.once.source.support": support}
    for turn, is_java in enumerate(TURNS):
        lines = [f"line {number}" for number in range(turn + 1)]
        source.write_text("".join(f"{line}\n" for line in lines))
        with WorkerProcess(tmp_path, kafka.bootstrap, properties, is_java=is_java).start() as worker:
            if turn == 0:
                worker.put("in", "FileStreamSource", file=source, topic=topic)
                worker.put("paused", "FileStreamSource", file=tmp_path / "none", topic=topic)
                assert worker.request("PUT", "/connectors/paused/pause")[0] == 202
                worker.put(topic, "FileStreamSink", file=sink, topics=topic)
            worker.expect(partial(lines_of, sink), equals=lines)
            worker.expect(partial(state_of, worker, "paused"), equals="PAUSED")
            worker.stop()


@pytest.mark.slow
def test_standalone_ottla_and_java_workers_can_reuse_the_same_offset_file(
    tmp_path: Path, kafka: Kafka
) -> None:
    topic, properties = kafka.topic(), {"offset.storage.file.filename": "offsets"}
    connectors = [tmp_path / f"{name}.properties" for name in "ab"]
    for name, connector in zip("ab", connectors, strict=True):
        connector.write_text(f"name={name}\nconnector.class=FileStreamSource\nfile=./{name}\ntopic={topic}\n")
    for turns, is_java in enumerate((True, False, True), 1):
        for name in "ab":
            (tmp_path / name).write_text("".join(f"{name}{number}\n" for number in range(turns)))
        with WorkerProcess(tmp_path, kafka.bootstrap, properties, is_java=is_java).start(
            connectors
        ) as worker:
            values = sorted(
                record.value or b"" for record in kafka.read(topic, 2 * turns, timeout_ms=120_000)
            )
            worker.stop()
    assert values == [b"a0", b"a1", b"a2", b"b0", b"b1", b"b2"]
