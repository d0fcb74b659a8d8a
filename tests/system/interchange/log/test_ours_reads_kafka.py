"""Tests that Ottla opens and reads logs that Apache Kafka wrote."""

import shutil
from pathlib import Path

import pytest

from tests.server.core.log.a_log import START_MS, a_batch, at, put
from tests.system.interchange.log.kafka_log import KafkaLog, describe, load_log, read, time
from tests.system.interchange.log.sample_log import SMALL, SMALL_FOR_KAFKA

pytestmark = pytest.mark.needs("kafka")


def write_kafka_log(folder: Path, kafka: KafkaLog) -> None:
    folder.mkdir()
    kafka.ask("now", 0)
    kafka.open(folder, clean=True, **SMALL_FOR_KAFKA)
    kafka.ask("history")


def test_ottla_reads_the_same_log_after_kafka_shuts_down_cleanly(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "orders-0"
    write_kafka_log(folder, kafka)
    description, output = kafka.ask("describe"), kafka.ask("read")
    times = (0, START_MS, START_MS + 25, START_MS + 150, START_MS + 999_999, -3)
    when = [kafka.ask("time", timestamp) for timestamp in times]
    kafka.ask("close")
    log = load_log(folder, clean=True, **SMALL)
    assert describe(log) == description
    assert read(log) == output
    assert [time(log, timestamp) for timestamp in times] == when


def test_ottla_recovers_the_same_log_after_kafka_was_killed(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "orders-0"
    write_kafka_log(folder, kafka)
    description, output = kafka.ask("describe"), kafka.ask("read")
    kafka.ask("forget")
    sizes = {path.stat().st_size for path in folder.glob("*.index")}
    assert max(sizes) > 10_000_000, "the index of the active segment is preallocated"
    log = load_log(folder, clean=False, **SMALL)
    assert describe(log) == description
    assert read(log) == output
    put(log, a_batch(b"ours"), epoch=20)
    log.close(at())
    assert max(path.stat().st_size for path in folder.glob("*index")) < 1_000
    kafka.open(folder, clean=True, **SMALL_FOR_KAFKA)
    assert kafka.ask("describe") == describe(log)


@pytest.mark.parametrize("policy", ["compact", "delete"])
def test_ottla_recovers_compacted_logs_after_kafka_was_killed(
    tmp_path: Path, kafka: KafkaLog, policy: str
) -> None:
    """Compacted logs have empty segments and offset gaps, also if the topic is no longer compacted."""
    folder = tmp_path / "orders-0"
    write_kafka_log(folder, kafka)
    kafka.ask("roll")
    kafka.ask("compact", 0)
    output = kafka.ask("read")
    kafka.ask("forget")
    assert not (folder / "00000000000000000000.log").stat().st_size
    shutil.copytree(folder, tmp_path / "recovered" / "orders-0")
    kafka.open(tmp_path / "recovered" / "orders-0", clean=False, **SMALL_FOR_KAFKA)
    log = load_log(folder, clean=False, cleanup_policy=frozenset({policy}), **SMALL)
    assert describe(log) == kafka.ask("describe")
    assert read(log) == kafka.ask("read") == output


def test_unused_space_in_a_preallocated_index_is_ignored(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "orders-0"
    write_kafka_log(folder, kafka)
    output = kafka.ask("read")
    kafka.ask("forget")
    log = load_log(folder, clean=True, **SMALL)
    assert read(log) == output
    active = log.segments.active
    assert all(position > 0 for _, position in active.index.entries)
    assert len(active.time_index) < 100
