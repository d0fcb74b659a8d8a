"""Replicas move between the log directories of their broker."""

from pathlib import Path

from confluent_kafka import Producer

from ottla.cli.main import run
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_replica_log_dirs_request import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from tests.support.waiting import wait_until
from tests.system.e2e.replicated import TIMEOUT_S, Replicated
from tests.system.e2e.served import Served, serving
from tests.system.e2e.test_transactions import read
from tests.system.e2e.traffic import Traffic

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


def test_an_invalid_move_returns_an_error(tmp_path: Path) -> None:
    with serving(tmp_path, *overrides(tmp_path)) as node:
        assert node.create("a") is ErrorCode.NONE
        assert move(node, "a", "/elsewhere") is ErrorCode.LOG_DIR_NOT_FOUND
        assert move(node, "b", str(tmp_path / "one")) is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
