"""Measures end-to-end latency, one record at a time."""

import asyncio
import sys
from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.cli.clients.opening import administrator, consumer, producer
from ottla.cli.java.exceptions import JavaException, execution_failure, runtime_failure
from ottla.cli.kafka.producer_perf_test.latencies import percentiles
from ottla.cli.kafka.producer_perf_test.payloads import random_letters
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.consumer import Consumer
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets
from ottla.client.core.admin.offsets import LATEST
from ottla.client.core.admin.topics import create_topic, list_topics
from ottla.client.core.consumer.record import RawRecord
from ottla.client.producer import Producer
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header
from ottla.server.runtime.loop.clock import Clock

_TIMEOUT_MS: Final = 60_000
_PROGRESS_EVERY: Final = 1_000
_LONG_MAX: Final = (1 << 63) - 1


class Shape(NamedTuple):
    """The sizes of a record's parts, in bytes. A header value size of -1 means a null value."""

    key: int
    value: int
    headers: int
    header_key: int
    header_value: int


class _Sent(NamedTuple):
    key: bytes
    value: bytes
    headers: tuple[Header, ...]


async def measure(given: Mapping[str, str], acks: str, topic: str, count: int, shape: Shape) -> None:
    group = f"test-group-{Clock().now().wall_ms}"
    reading = {"group.id": group, "enable.auto.commit": "false", "auto.offset.reset": "latest"}
    writing = {"linger.ms": "0", "max.block.ms": str(_LONG_MAX), "acks": acks}

    async with (
        administrator(given) as cluster,
        consumer({**given, **reading}, f"consumer-{group}-1", ()) as reader,
        producer({**given, **writing}, "producer-1") as writer,
    ):
        positions = await _ends(cluster, topic)
        reader.assign(positions)
        for name, offset in positions.items():
            reader.seek(name, offset)

        latencies_ms = []
        for index in range(count):
            latencies_ms.append(await _round_trip(writer, reader, topic, shape, positions))
            if index % _PROGRESS_EVERY == 0:
                sys.stdout.write(f"{index}\t{latencies_ms[-1]}\n")

        _report(latencies_ms)
        read = {name: CommittedOffset(offset) for name, offset in positions.items()}
        await cluster.call(commit_offsets(group, read))


async def _ends(cluster: Cluster, topic: str) -> dict[TopicPartition, int]:
    """Return the topic's log end offsets, creating the topic first if necessary."""
    if topic not in {listed.name for listed in await cluster.call(list_topics())}:
        sys.stdout.write(
            f'Topic "{topic}" does not exist. Will create topic with 1 partition(s) and replication factor '
            "= 1\n"
        )
        try:
            await cluster.call(create_topic(topic, 1, 1))
        except ApiError as error:
            sys.stdout.write(f"Creation of topic {topic} failed\n")
            raise runtime_failure(execution_failure(error)) from error

    names = [TopicPartition(topic, index) for index in await _partitions(cluster, topic)]
    results = (await find_offsets(cluster, dict.fromkeys(names, LATEST))).complete()
    return {name: results[name].offset for name in names}


async def _partitions(cluster: Cluster, topic: str) -> list[int]:
    """Wait until the topic appears in the broker's metadata, and return its partitions."""
    while True:
        partitions = (await cluster.refresh([topic])).partitions_of(topic)
        if partitions:
            return list(partitions)
        await asyncio.sleep(cluster.settings.retry_backoff_ms / 1000)


async def _round_trip(
    writer: Producer,
    reader: Consumer,
    topic: str,
    shape: Shape,
    positions: dict[TopicPartition, int],
) -> float:
    """Send a record, read it back, and return the elapsed time in milliseconds.

    Raises JavaException if the record doesn't arrive, or arrives altered.
    """
    sent = _record(shape)
    clock = asyncio.get_running_loop().time

    start = clock()
    await writer.send(topic, sent.value, key=sent.key, headers=sent.headers)
    records = await reader.poll(timeout_ms=_TIMEOUT_MS)
    if not records:
        raise JavaException(f"poll() timed out before finding a result (timeout:[{_TIMEOUT_MS}ms])")
    latency_ms = (clock() - start) * 1000

    record = records[0]
    positions[TopicPartition(topic, record.partition)] = record.offset + 1
    _check(sent, record)
    if len(records) > 1:
        raise JavaException(f"Only one result was expected during this test. We found [{len(records)}]")
    return latency_ms


def _record(shape: Shape) -> _Sent:
    def header() -> Header:
        value = None if shape.header_value < 0 else next(random_letters(shape.header_value))
        return next(random_letters(shape.header_key)).decode(), value

    headers = tuple(header() for _ in range(shape.headers))
    return _Sent(next(random_letters(shape.key)), next(random_letters(shape.value)), headers)


def _check(sent: _Sent, record: RawRecord) -> None:
    for what, wanted, read in (("value", sent.value, record.value), ("key", sent.key, record.key)):
        if read is None:
            raise JavaException(f"Expected message {what} but received null")
        if read != wanted:
            raise JavaException(
                f"The message {what} read [{read.decode(errors='replace')}] did not match the message {what} "
                f"sent [{wanted.decode()}]"
            )

    if len(record.headers) != len(sent.headers):
        raise JavaException("Header count mismatch between sent and received messages")
    for expected, actual in zip(sent.headers, record.headers, strict=True):
        if expected != actual:
            raise JavaException(
                f"The message header read [{actual}] did not match the message header sent [{expected}]"
            )


def _report(taken_ms: list[float]) -> None:
    sys.stdout.write(f"Avg latency: {sum(taken_ms) / len(taken_ms):.4f} ms\n")
    p50, p99, p999 = percentiles([int(latency_ms) for latency_ms in taken_ms], 0.5, 0.99, 0.999)
    sys.stdout.write(f"Percentiles: 50th = {p50}, 99th = {p99}, 99.9th = {p999}\n")
