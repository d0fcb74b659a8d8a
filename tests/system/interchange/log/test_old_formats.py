"""Tests that logs with magic 0 and 1 messages, written by Apache Kafka's classes, behave as they do in Apache
Kafka."""

import os
import shutil
from itertools import islice
from pathlib import Path

import pytest

from ottla.cli.kafka.dump_log import main as dump_log
from ottla.client.blocking import Consumer
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from tests.server.core.log.a_log import START_MS, a_batch, a_log, at, put, read_all, run
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.oracle.apache_kafka import run_tool
from tests.support.waiting import wait_until
from tests.system.interchange.log.kafka_log import KafkaLog, describe, load_log, read, time
from tests.system.interchange.log.sample_log import SMALL, SMALL_FOR_KAFKA

pytestmark = pytest.mark.needs("kafka")
DAY_MS = 24 * 3_600_000


@pytest.fixture
def folder(tmp_path: Path, kafka: KafkaLog) -> Path:
    """The folder of an old log, which Kafka still has open."""
    path = tmp_path / "orders-0"
    path.mkdir()
    kafka.ask("now", 0)
    kafka.open(path, clean=True, **SMALL_FOR_KAFKA)
    kafka.ask("old-history")
    return path


def records_in(lines: list[str]) -> list[str]:
    return [line for line in lines if line.startswith("record")]


@pytest.mark.parametrize("end", ["close", "forget"])
def test_ottla_loads_the_same_log(folder: Path, kafka: KafkaLog, end: str) -> None:
    # Kafka's lookups by time end at a segment without timestamps, unless its file is older.
    os.utime(min(folder.glob("*.log")), (0, 0))
    times = (1, *range(START_MS + 80, START_MS + 170, 3), -3)
    theirs = kafka.ask("describe"), kafka.ask("read"), [kafka.ask("time", each) for each in times]
    kafka.ask(end)
    log = load_log(folder, clean=end == "close", **SMALL)
    assert (describe(log), read(log), [time(log, each) for each in times]) == theirs


def test_a_read_at_any_offset_returns_the_batch_with_that_offset(folder: Path, kafka: KafkaLog) -> None:
    ends = [int(line.split()[2]) + 1 for line in kafka.ask("read") if line.startswith("batch")]
    kafka.ask("close")
    log = load_log(folder, clean=True, **SMALL)
    for offset in range(log.log_end_offset):
        found = log.read(Offset(offset), 1, end_offset=log.log_end_offset, min_one_message=True)
        assert found.next_offset == min(end for end in ends if end > offset)


def test_kafka_reads_an_old_segment_that_ottla_appended_to(folder: Path, kafka: KafkaLog) -> None:
    kafka.ask("close")
    log = load_log(folder, clean=True, **SMALL)
    put(log, a_batch(b"new"), epoch=3)
    log.close(at())
    kafka.open(folder, clean=False, **SMALL_FOR_KAFKA)
    assert read(load_log(folder, clean=False, **SMALL)) == kafka.ask("read")


def test_a_follower_copies_old_messages_unchanged(folder: Path, kafka: KafkaLog) -> None:
    kafka.ask("close")
    leader, follower = load_log(folder, clean=True, **SMALL), a_log()
    follower.append_as_follower(read_all(leader), LeaderEpoch(0), at())
    assert (follower.log_end_offset, read_all(follower)) == (leader.log_end_offset, read_all(leader))


def test_recovery_removes_a_corrupt_old_format_message(folder: Path, kafka: KafkaLog) -> None:
    before = kafka.ask("read")
    kafka.ask("forget")
    last = max(folder.glob("*.log"))
    last.write_bytes(last.read_bytes()[:-1] + b"?")
    assert read(load_log(folder, clean=False, **SMALL)) == before[:-2]


def test_segments_without_timestamps_expire_by_file_modification_time(folder: Path, kafka: KafkaLog) -> None:
    kafka.ask("close")
    log = load_log(folder, clean=True, retention_ms=DAY_MS, **SMALL)
    log.segments.first.file.set_modified(START_MS + DAY_MS)
    assert not log.delete_expired(at(2 * DAY_MS - 1), log.log_end_offset)
    log.delete_expired(at(2 * DAY_MS + 1), log.log_end_offset)
    assert log.log_start_offset == log.log_end_offset


def test_compaction_keeps_the_same_records(folder: Path, kafka: KafkaLog, tmp_path: Path) -> None:
    kafka.ask("roll")
    kafka.ask("close")
    theirs = shutil.copytree(folder, tmp_path / "theirs" / folder.name)
    kafka.open(theirs, clean=True, **SMALL_FOR_KAFKA)
    kafka.ask("compact", 0)
    expected = records_in(kafka.ask("read"))
    log = load_log(folder, clean=True, cleanup_policy=frozenset({"compact"}), **SMALL)
    run(clean(cleanable(log, 0, log.log_end_offset, at(200)), OffsetMap(), at(200)))
    assert records_in(read(log)) == expected
    log.close(at())
    kafka.open(folder, clean=False, **SMALL_FOR_KAFKA)
    assert records_in(kafka.ask("read")) == expected


@pytest.mark.slow
def test_a_cluster_replicates_old_segments_and_all_clients_read_them(folder: Path, kafka: KafkaLog) -> None:
    lines = [line.split() for line in records_in(kafka.ask("read"))]
    offsets = [int(words[1]) for words in lines]
    values = [bytes.fromhex(words[4][1:]) if words[4] != "null" else b"" for words in lines]
    kafka.ask("close")
    properties = {"offsets.topic.replication.factor": "1"}
    with our_cluster(folder.parent / "cluster", controllers=1, brokers=2, properties=properties) as cluster:
        orders, (leader, follower) = Replicated(cluster.bootstrap), cluster.nodes_with("broker")
        orders.create(replicas=[1, 2], retention_ms="-1")
        wait_until((leader.directory / "data/orders-0/partition.metadata").exists, "the log of the leader")
        follower.stop()
        leader.stop()
        shutil.copytree(folder, leader.directory / "data/orders-0", dirs_exist_ok=True)
        leader.start()
        follower.start()
        wait_until(lambda: orders.log_of(follower) == orders.log_of(leader), "the copy of the follower")
        assert orders.consume(len(values)) == values
        with Consumer("orders", bootstrap_servers=cluster.bootstrap, auto_offset_reset="earliest") as ours:
            found = [(record.offset, record.value or b"") for record in islice(ours, len(values))]
        assert found == list(zip(offsets, values, strict=True))
        arguments = f"--topic orders --partition 0 --offset earliest --max-messages {len(values)}".split()
        tool = "org.apache.kafka.tools.consumer.ConsoleConsumer"
        output = run_tool(tool, "--bootstrap-server", cluster.bootstrap, *arguments).stdout
        assert [line.removesuffix("null").encode() for line in output.splitlines()] == values


def test_dump_log_output_matches_kafka(
    folder: Path, kafka: KafkaLog, capsys: pytest.CaptureFixture[str]
) -> None:
    kafka.ask("close")
    files = sorted(folder.glob("*.log"))
    dump_log.run(["--files", ",".join(map(str, files)), "--print-data-log", "--deep-iteration"])
    assert capsys.readouterr().out.splitlines() == kafka.ask("dump", *files)
