"""Tests that a real node on a slow disk keeps serving other producers without pausing."""

import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.server.core.log.a_log import a_batch
from tests.server.requests.configs.conversation import TOPIC, change
from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.served import Served
from tests.support.slow_disk import evict, make_unreadable, make_unsyncable, slow_disk
from tests.support.waiting import wait_until

_PAUSE_MAX_S = 0.3
_SET = 0
_KINDS_OF_SYNCS = pytest.mark.parametrize("refused_call", ["", "io_setup", "io_submit"])
"""The kernel syncs, or threads do because it refuses a call."""


@contextmanager
def node_on_disk(directory: Path, *overrides: str, **behaviour: Any) -> Iterator[Served]:
    environment = slow_disk(directory, **behaviour)
    with ottla_node(
        directory, environment=environment, overrides=["log.retention.ms=-1", *overrides]
    ) as node:
        assert node.process is not None
        yield Served(node.port, node.process)
        node.stop()


def append(node: Served, topic: str, partitions: list[int], size: int) -> bool:
    """Append a record for each item of `partitions`. Return whether all were accepted."""
    batches = [PartitionProduceData(index=index, records=a_batch(bytes(size))) for index in partitions]
    topics = [TopicProduceData(name=topic, partition_data=[batch]) for batch in batches]
    responses = node.ask_all(
        [(ProduceRequest(acks=1, timeout_ms=30_000, topic_data=[data]), 9) for data in topics]
    )
    return not any(response.responses[0].partition_responses[0].error_code for response in responses)


def fetch(topic: str, partitions: set[int]) -> FetchRequest:
    requested = [FetchPartition(partition=index, partition_max_bytes=1 << 20) for index in partitions]
    return FetchRequest(max_wait_ms=500, min_bytes=1, topics=[FetchTopic(topic=topic, partitions=requested)])


def longest_pause_s(node: Served, work: Callable[[], None]) -> float:
    """Return the longest time that a producer of another topic has waited during `work`."""
    node.create("bystander")
    wait_until(lambda: append(node, "bystander", [0], 10))
    pauses = []

    def produce_until_done() -> bool:
        began = time.monotonic()
        assert append(node, "bystander", [0], 10)
        pauses.append(time.monotonic() - began)
        return working.done()

    with ThreadPoolExecutor(1) as thread:
        working = thread.submit(work)
        wait_until(produce_until_done, timeout_s=60, interval_s=0.02)
        working.result()
    return max(pauses)


@pytest.mark.slow
def test_expiring_hundreds_of_segments_does_not_delay_producers(tmp_path: Path) -> None:
    with node_on_disk(tmp_path) as node:
        node.create("old", internal_segment_bytes="200")
        wait_until(lambda: append(node, "old", [0] * 394, 100))

    def expire() -> None:
        node.ask(*change(TOPIC, "old", (_SET, "retention.ms", "1")))
        wait_until(lambda: len(list(tmp_path.glob("data/old-0/*.log"))), equals=1, timeout_s=50)

    with node_on_disk(tmp_path, "log.retention.check.interval.ms=100", sync_ms=30) as node:
        assert longest_pause_s(node, expire) < _PAUSE_MAX_S


def test_consuming_fifty_cold_partitions_does_not_delay_producers(tmp_path: Path) -> None:
    def consume() -> None:
        unread = set(range(50))
        while unread:
            (topic,) = node.ask(fetch("cold", unread), 11).responses
            read = {partition.partition_index for partition in topic.partitions if partition.records}
            assert read
            unread -= read

    with node_on_disk(tmp_path, read_ms=200) as node:
        node.create("cold", 50)
        wait_until(lambda: append(node, "cold", list(range(50)), 150_000))
        for segment in tmp_path.glob("data/cold-*/*.log"):
            evict(segment)
        assert longest_pause_s(node, consume) < _PAUSE_MAX_S


def test_a_paused_producer_with_acks_0_loses_nothing_by_disconnecting(tmp_path: Path) -> None:
    batch = a_batch(b"x")
    data = TopicProduceData(name="sent", partition_data=[PartitionProduceData(index=0, records=batch)])
    frame = bytearray()
    put_request_header(frame, 0, 9, 1, "test")
    ProduceRequest(acks=0, topic_data=[data]).write(frame, 9)
    with node_on_disk(tmp_path, "log.flush.interval.messages=1", sync_ms=2) as node:
        node.create("sent")
        wait_until(lambda: append(node, "sent", [0], 1))
        with socket.create_connection(("127.0.0.1", node.port)) as connection:
            connection.sendall((len(frame).to_bytes(4) + frame) * 49)
        (segment,) = tmp_path.glob("data/sent-0/*.log")
        wait_until(lambda: segment.stat().st_size, equals=50 * len(batch))


def test_eio_on_a_read_returns_a_storage_error_and_logs_one_line(tmp_path: Path) -> None:
    directories = f"log.dirs={tmp_path / 'one'},{tmp_path / 'two'}", f"metadata.log.dir={tmp_path / 'two'}"
    with node_on_disk(tmp_path, *directories) as node:
        node.create("lost")
        wait_until(lambda: append(node, "lost", [0], 10))
        assert node.fetch("lost")  # the next fetch knows the position, and reads only the records
        make_unreadable(next(tmp_path.glob("one/lost-0/*.log")))
        (topic,) = node.ask(fetch("lost", {0}), 11).responses
        assert topic.partitions[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
    output = (tmp_path / "ottla.out").read_text()
    assert (output.count("Input/output error"), output.count("Traceback")) == (1, 0)


@_KINDS_OF_SYNCS
def test_slow_fsyncs_run_in_parallel_and_finish_before_the_acknowledgement(
    tmp_path: Path, refused_call: str
) -> None:
    partitions, sync_ms = 100, 50
    batches = [PartitionProduceData(index=index, records=a_batch(b"x")) for index in range(partitions)]

    def produce_ms(count: int) -> float:
        topic = TopicProduceData(name="synced", partition_data=batches[:count])
        began = time.monotonic()
        response = node.ask(ProduceRequest(acks=1, timeout_ms=30_000, topic_data=[topic]), 9)
        assert not any(result.error_code for result in response.responses[0].partition_responses)
        return (time.monotonic() - began) * 1_000

    with node_on_disk(tmp_path, sync_ms=sync_ms, refused_call=refused_call) as node:
        node.create("synced", partitions, flush_messages="1")
        wait_until(lambda: append(node, "synced", [partitions - 1], 1))
        assert min(produce_ms(partitions) for _ in range(3)) < partitions * sync_ms / 5
        assert min(produce_ms(1) for _ in range(3)) >= sync_ms
        node.process.kill()  # a clean shutdown would sync hundreds of files


@_KINDS_OF_SYNCS
def test_a_failed_fsync_is_not_acknowledged_and_takes_its_directory_offline(
    tmp_path: Path, refused_call: str
) -> None:
    directories = f"log.dirs={tmp_path / 'one'},{tmp_path / 'two'}", f"metadata.log.dir={tmp_path / 'two'}"
    with node_on_disk(tmp_path, *directories, refused_call=refused_call) as node:
        node.create("lost", flush_messages="1")
        wait_until(lambda: append(node, "lost", [0], 10))
        make_unsyncable(next(tmp_path.glob("one/lost-0/*.log")))
        assert not append(node, "lost", [0], 10)
        (topic,) = node.ask(fetch("lost", {0}), 11).responses
        assert topic.partitions[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR


def test_the_slow_disk_helper_works_with_a_space_in_the_directory_name(tmp_path: Path) -> None:
    directory = tmp_path / "Apache Kafka"  # as in the benchmark
    directory.mkdir()
    mapped_files = subprocess.check_output(["cat", "/proc/self/maps"], env=slow_disk(directory), text=True)
    assert str(directory) in mapped_files
