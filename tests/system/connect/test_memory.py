"""Tests that a task frees failed records even though their exceptions form reference cycles."""

from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.testing import Kafka
from tests.system.connect.plugins.bulky import RECORD_BYTES, RECORDS
from tests.system.connect.worker_process import WorkerProcess, distributed

pytestmark = pytest.mark.slow

TOLERATED = {"errors_tolerance": "all"}
DEAD_LETTERS = TOLERATED | {
    "errors_deadletterqueue_topic_name": "bulky-letters",
    "errors_deadletterqueue_topic_replication_factor": "1",
}
WRONG_CONVERTER = {"value_converter": "org.apache.kafka.connect.converters.IntegerConverter"}
SINKS = {
    "dead letters from the converter": DEAD_LETTERS | WRONG_CONVERTER,
    "dead letters from the connector": DEAD_LETTERS | {"failure": "invalid"},
    "tolerated errors": TOLERATED | WRONG_CONVERTER,
    "retries": {"failure": "outage", "errors_retry_delay_max_ms": "1"},
    "errors that the connector handles": {"failure": "handled"},
}
SOURCES = {
    "dead letters": DEAD_LETTERS | WRONG_CONVERTER,
    "tolerated errors": TOLERATED | WRONG_CONVERTER,
    "oversized records": DEAD_LETTERS | {"producer_override_max_request_size": "500000"},
}


@pytest.fixture(scope="module")
def scans(kafka: Kafka) -> str:
    """A topic with large records, followed by one that is a valid integer."""
    topic = kafka.topic()
    for _ in range(RECORDS):
        kafka.produce(topic, b"x" * RECORD_BYTES)
    kafka.produce(topic, b"last")
    return topic


@pytest.fixture
def worker(tmp_path: Path, kafka: Kafka) -> Iterator[WorkerProcess]:
    settings = {"task.memory.max.bytes": "300000000", "producer.compression.type": "lz4"}
    with WorkerProcess(tmp_path, kafka.bootstrap, distributed(uuid4().hex) | settings) as process:
        yield process.start()


def run_to_end(worker: WorkerProcess, connector_class: str, **keys: str) -> None:
    name = uuid4().hex
    done = worker.directory / "done"
    worker.put(name, connector_class, done=done, **keys)
    worker.expect(lambda: done.exists() or "task.memory.max.bytes" in worker.log)
    assert "task.memory.max.bytes" not in worker.log


@pytest.mark.parametrize("case", SINKS)
def test_a_sink_with_large_failing_records_stays_under_300_mb(
    worker: WorkerProcess, scans: str, case: str
) -> None:
    run_to_end(worker, "bulky.BulkySink", topics=scans, **SINKS[case])


@pytest.mark.parametrize("case", SOURCES)
def test_a_source_with_large_failing_records_stays_under_300_mb(
    worker: WorkerProcess, kafka: Kafka, case: str
) -> None:
    run_to_end(worker, "bulky.BulkySource", topic=kafka.topic(), **SOURCES[case])
