"""Tests for moving replicas between a broker's log directories."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Producer

from ottla.cli.main import run
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_replica_log_dirs_request import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import TIMEOUT_S, Replicated
from tests.support.nodes.served import Served, serving
from tests.support.nodes.traffic import Traffic
from tests.support.waiting import wait_until
from tests.system.e2e.transactions.test_transactions import read

OFFSETS, TRANSACTIONS = "__consumer_offsets", "__transaction_state"
RATE = "replica.alter.log.dirs.io.max.bytes.per.second"


def overrides(path: Path) -> tuple[str, ...]:
    return (
        f"log.dirs={path / 'one'},{path / 'two'}",
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
    )


def other(path: Path, directory: str) -> str:
    return str(path / ("two" if directory.endswith("one") else "one"))


def move(node: Served, topic: str, path: str) -> ErrorCode:
    directory = AlterReplicaLogDir(path=path, topics=[AlterReplicaLogDirTopic(name=topic, partitions=[0])])
    response = node.ask(AlterReplicaLogDirsRequest(dirs=[directory]), 2)
    return ErrorCode(response.results[0].partitions[0].error_code)


def log_dirs_of(node: Served, topic: str) -> dict[str, bool]:
    """Return the directories with partition 0 of the topic, and whether each is a future replica."""
    response = node.ask(DescribeLogDirsRequest(topics=None), 4)
    return {
        result.log_dir: found.partitions[0].is_future_key
        for result in response.results
        for found in result.topics
        if found.name == topic
    }


def move_to_other_directory(node: Served, topic: str, path: Path) -> None:
    """Move partition 0 of the topic, and wait until the move is complete."""
    (before,) = log_dirs_of(node, topic)
    after = other(path, before)
    assert move(node, topic, after) is ErrorCode.NONE
    wait_until(lambda: log_dirs_of(node, topic), equals={after: False})


def begin_transaction(node: Served, value: str) -> Producer:
    """Return a new producer that has written `value` to the topic "results" in an open transaction."""
    producer = Producer({"bootstrap.servers": f"127.0.0.1:{node.port}", "transactional.id": value})
    producer.init_transactions(TIMEOUT_S)
    producer.begin_transaction()
    producer.produce("results", value.encode())
    assert producer.flush(TIMEOUT_S) == 0
    return producer


def throttle(node: Served, change: str) -> None:
    broker = [
        "--bootstrap-server",
        f"127.0.0.1:{node.port}",
        "--entity-type",
        "brokers",
        "--entity-name",
        "1",
    ]
    assert run(["configs", *broker, "--alter", *change.split()]) == 0


def configure(node: Served, topic: str, configs: str) -> None:
    server = ["--bootstrap-server", f"127.0.0.1:{node.port}"]
    assert run(["configs", *server, "--topic", topic, "--alter", "--add-config", configs]) == 0


def delete_all_records(node: Served, topic: str) -> None:
    deleted = DeleteRecordsTopic(
        name=topic, partitions=[DeleteRecordsPartition(partition_index=0, offset=-1)]
    )
    response = node.ask(DeleteRecordsRequest(topics=[deleted], timeout_ms=5_000), 2)
    assert response.topics[0].partitions[0].error_code == ErrorCode.NONE


def fill(node: Served, topic: str, records: int) -> None:
    """Create a topic in which each record is one segment, and one part of a move."""
    assert node.create(topic, segment_bytes="1048576", retention_ms="-1") is ErrorCode.NONE
    for _ in range(records):
        assert node.produce(topic, 900_000) is ErrorCode.NONE


def large_records(node: Served, topic: str) -> int:
    """Return how many of the records of `fill` are left."""
    response = node.ask(DescribeLogDirsRequest(topics=None), 4)
    sizes = (
        found.partitions[0].partition_size
        for result in response.results
        for found in result.topics
        if found.name == topic
    )
    return int(sum(sizes)) // 900_000


@contextmanager
def slow_move(node: Served, topic: str, path: Path) -> Iterator[None]:
    """Copy the first part of the topic before the block, and the rest after it."""
    (before,) = log_dirs_of(node, topic)
    after = other(path, before)
    throttle(node, f"--add-config {RATE}=1")
    assert move(node, topic, after) is ErrorCode.NONE
    wait_until(lambda: any(file.stat().st_size for file in Path(after).glob(f"{topic}-0.*-future/*.log")))
    yield
    throttle(node, f"--delete-config {RATE}")
    wait_until(lambda: log_dirs_of(node, topic), equals={after: False})


def test_partitions_move_between_directories_while_clients_produce_and_commit(
    tmp_path: Path,
) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        orders = Replicated(f"127.0.0.1:{node.port}")
        orders.create(replicas=1)
        with Traffic(orders) as traffic:
            for _ in range(4):
                move_to_other_directory(node, "orders", tmp_path)
        traffic.check()
        first = orders.consume(10)
        move_to_other_directory(node, OFFSETS, tmp_path)
        assert orders.consume(10)[0] == str(int(first[-1]) + 1).encode()


def test_open_and_aborted_transactions_move_with_their_partition(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("results") is ErrorCode.NONE
        begin_transaction(node, "aborted before").abort_transaction(TIMEOUT_S)
        begin_transaction(node, "committed before").commit_transaction(TIMEOUT_S)
        wait_until(lambda: read(node, "results", 4), equals=[b"committed before"])
        to_abort = begin_transaction(node, "aborted after")
        to_commit = begin_transaction(node, "committed after")

        move_to_other_directory(node, "results", tmp_path)
        move_to_other_directory(node, TRANSACTIONS, tmp_path)

        assert read(node, "results", 4) == [b"committed before"]
        to_abort.abort_transaction(TIMEOUT_S)
        to_commit.commit_transaction(TIMEOUT_S)
        committed = [b"committed after", b"committed before"]
        wait_until(lambda: read(node, "results", 4), equals=committed)
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert read(node, "results", 4) == committed
        assert len(read(node, "results", 4, "read_uncommitted")) == 4


def test_a_throttled_move_continues_after_a_restart(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("big") is ErrorCode.NONE
        for _ in range(5):
            assert node.produce("big", 900_000) is ErrorCode.NONE
        stored = node.fetch("big")
        (before,) = log_dirs_of(node, "big")
        after = other(tmp_path, before)
        throttle(node, f"--add-config {RATE}=1000")
        assert move(node, "big", after) is ErrorCode.NONE
        assert log_dirs_of(node, "big") == {before: False, after: True}
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert log_dirs_of(node, "big") == {before: False, after: True}
        throttle(node, f"--delete-config {RATE}")
        wait_until(lambda: log_dirs_of(node, "big"), equals={after: False})
        assert node.fetch("big") == stored


def test_deleting_a_topic_cancels_its_move(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("big") is ErrorCode.NONE
        for _ in range(2):
            assert node.produce("big", 900_000) is ErrorCode.NONE
        (before,) = log_dirs_of(node, "big")
        throttle(node, f"--add-config {RATE}=1000")
        assert move(node, "big", other(tmp_path, before)) is ErrorCode.NONE
        node.ask(DeleteTopicsRequest(topic_names=["big"], timeout_ms=5_000), 5)
        throttle(node, f"--delete-config {RATE}")
        wait_until(lambda: log_dirs_of(node, "big"), equals={})
        assert node.create("next") is ErrorCode.NONE


def test_the_throttle_applies_to_all_moves_combined(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        fill(node, "first", 2)
        fill(node, "second", 1)
        with slow_move(node, "first", tmp_path):
            (before,) = log_dirs_of(node, "second")
            assert move(node, "second", other(tmp_path, before)) is ErrorCode.NONE
            assert log_dirs_of(node, "second") == {before: False, other(tmp_path, before): True}
            files = wait_until(lambda: list(tmp_path.glob("*/second-0.*-future/*.log")))
            assert [file.stat().st_size for file in files] == [0]


def test_a_move_keeps_the_offsets_if_all_records_are_deleted_meanwhile(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        fill(node, "big", 10)
        with slow_move(node, "big", tmp_path):
            delete_all_records(node, "big")
        assert (node.first_offset("big"), node.end_offset("big")) == (10, 10)


def test_a_topic_that_becomes_compacted_during_its_move_loses_its_old_values(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path), "log.cleaner.backoff.ms=20") as node:
        fill(node, "moved", 20)
        fill(node, "other", 2)
        with slow_move(node, "moved", tmp_path):
            for topic in ("moved", "other"):
                configure(node, topic, "cleanup.policy=compact,max.compaction.lag.ms=1")
            wait_until(lambda: large_records(node, "other"), equals=1)
        wait_until(lambda: large_records(node, "moved"), equals=1)


def test_a_batch_larger_than_a_segment_aborts_only_the_move(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("big", max_message_bytes="3000000") is ErrorCode.NONE
        assert node.produce("big", 2_000_000) is ErrorCode.NONE
        configure(node, "big", "segment.bytes=1048576")
        wait_until(lambda: node.configs("big")["segment.bytes"], equals="1048576")
        (before,) = log_dirs_of(node, "big")
        assert move(node, "big", other(tmp_path, before)) is ErrorCode.NONE
        wait_until(lambda: log_dirs_of(node, "big"), equals={before: False})
        assert node.produce("big") is ErrorCode.NONE


def test_an_empty_leader_keeps_its_epoch_after_a_directory_move(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        fill(node, "empty", 1)
        delete_all_records(node, "empty")
        move_to_other_directory(node, "empty", tmp_path)
        asked = OffsetForLeaderTopic(
            topic="empty", partitions=[OffsetForLeaderPartition(partition=0, leader_epoch=0)]
        )
        found = node.ask(OffsetForLeaderEpochRequest(topics=[asked]), 4).topics[0].partitions[0]
        assert (found.leader_epoch, found.end_offset) == (0, 1)


def test_a_partition_stays_in_place_if_the_target_directory_fails(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        fill(node, "big", 6)
        throttle(node, f"--add-config {RATE}=1")
        assert move(node, "big", str(tmp_path / "two")) is ErrorCode.NONE
        (tmp_path / "two" / "blocked-0").touch()
        assert node.create("blocked") is ErrorCode.NONE
        wait_until(lambda: move(node, "blocked", str(tmp_path / "two")), equals=ErrorCode.KAFKA_STORAGE_ERROR)
        throttle(node, f"--delete-config {RATE}")
        fill(node, "later", 10)
        assert log_dirs_of(node, "big") == {str(tmp_path / "one"): False}


def test_repeating_a_move_keeps_what_was_copied(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        fill(node, "big", 2)
        with slow_move(node, "big", tmp_path):
            (copy,) = wait_until(lambda: list(tmp_path.glob("two/big-0.*-future")))
            assert move(node, "big", str(tmp_path / "two")) is ErrorCode.NONE
            assert log_dirs_of(node, "big")[str(tmp_path / "two")]
            assert list(tmp_path.glob("two/big-0.*-future")) == [copy]


def test_a_batch_retried_after_a_move_is_stored_once(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("orders") is ErrorCode.NONE
        for sequence in range(3):
            assert node.produce("orders", producer_id=7, sequence=sequence) is ErrorCode.NONE
        move_to_other_directory(node, "orders", tmp_path)
        assert node.produce("orders", producer_id=7, sequence=1) is ErrorCode.NONE
        assert node.end_offset("orders") == 3


def test_moving_a_replica_that_the_broker_does_not_host_yet_can_be_retried(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        Replicated(cluster.bootstrap).create(replicas=[1])
        second = cluster.nodes[2]
        assert second.process is not None
        node, path = Served(second.port, second.process), str(second.directory / "data")
        wait_until(lambda: move(node, "orders", path), equals=ErrorCode.REPLICA_NOT_AVAILABLE)


def test_an_invalid_move_returns_an_error(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("a") is ErrorCode.NONE
        assert move(node, "a", "/elsewhere") is ErrorCode.LOG_DIR_NOT_FOUND
        assert move(node, "b", str(tmp_path / "one")) is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
