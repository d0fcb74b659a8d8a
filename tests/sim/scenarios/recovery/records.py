"""A site's topics, and a check that a restored cluster matches the site's original records."""

import asyncio
from random import Random
from typing import Any, Final, NamedTuple

from ottla.backup.repository.manifest import Manifest
from ottla.client import Admin, Consumer, Producer
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import cluster_of
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.roles import ORDERS
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.chain.levels import LEVELS, PARTITIONS
from tests.sim.scenarios.cluster.polling import end_offset

BILLS: Final = TopicPartition("bills", 0)
"""Has transactions whose markers are in the segment after their records."""
BEDS: Final = TopicPartition("beds", 0)
"""Is compacted."""
NOTES: Final = TopicPartition(ORDERS, 0)
"""Is neither tiered nor compacted."""
_COMPARED: Final = (
    BILLS,
    NOTES,
    *(TopicPartition(level, at) for level in LEVELS for at in range(PARTITIONS)),
)
_SMALL: Final = {"internal.segment.bytes": "3000"}
_TIERED: Final = _SMALL | {"remote.storage.enable": "true", "local.retention.bytes": "1"}
_SEGMENT_S: Final = 1.0


class Found(NamedTuple):
    """A record that a consumer has read."""

    offset: int
    key: bytes | None
    timestamp: int


class Contents(NamedTuple):
    """The records of the compared partitions at both isolation levels."""

    uncommitted: dict[TopicPartition, list[Found]]
    committed: dict[TopicPartition, list[Found]]


async def create_topics(admin: Admin) -> None:
    for level in LEVELS:
        await admin.create_topic(level, PARTITIONS, configs=_TIERED | {"segment.ms": "4000"})
    await admin.create_topic(BILLS.topic, 1, configs=_TIERED | {"segment.ms": f"{1000 * _SEGMENT_S:.0f}"})
    await admin.create_topic(
        BEDS.topic, 1, configs=_SMALL | {"cleanup.policy": "compact", "min.compaction.lag.ms": "2500"}
    )
    await admin.create_topic(NOTES.topic, 1)


async def write_secret(members: Members, admin: Admin, topic: str) -> None:
    """Create a tiered topic with `secret_of(topic)` in several segments."""
    await admin.create_topic(topic, 1, configs=_TIERED)
    await write(members, TopicPartition(topic, 0), [secret_of(topic).ljust(2_000)] * 3)


def secret_of(topic: str) -> bytes:
    return f"a diagnosis in {topic}".encode()


async def write(members: Members, partition: TopicPartition, values: list[bytes]) -> None:
    async with Producer(**members.settings("clerk")) as producer:
        for value in values:
            await producer.send(partition.topic, value, key=b"one", partition=partition.partition)


async def write_bills(members: Members) -> None:
    """Abort a transaction whose record leaves the disks while its marker stays, and then commit one."""
    async with Producer(transactional_id="billing", **members.settings("billing")) as producer:
        producer.begin_transaction()
        await producer.send(BILLS.topic, b"", key=b"aborted")
        await asyncio.sleep(2 * _SEGMENT_S)
        await producer.abort_transaction()
        async with producer.transaction():
            await producer.send(BILLS.topic, b"", key=b"committed")


async def resend_lost_keys(members: Members, contents: Contents) -> int:
    """Let all partitions of the chain's first level end at the same key. Return the number of keys."""
    keys = {
        int(found.key or b"")
        for at in range(PARTITIONS)
        for found in contents.committed[TopicPartition(LEVELS[0], at)]
    }
    count = max(keys, default=-1) + 1
    async with Producer(**members.settings("source")) as producer:
        for key in sorted(set(range(count)) - keys):
            await producer.send(LEVELS[0], b"", key=b"%d" % key, partition=key % PARTITIONS)
    return count


async def read_contents(members: Members) -> Contents:
    contents = Contents({at: [] for at in _COMPARED}, {at: [] for at in _COMPARED})
    for records, level in zip(contents, ("read_uncommitted", "read_committed"), strict=True):
        settings: dict[str, Any] = members.settings("auditor") | {"isolation_level": level}
        async with Consumer((), **settings) as consumer:
            consumer.assign(_COMPARED)
            ends = {partition: await end_offset(consumer, partition) for partition in _COMPARED}
            while any((consumer.position(partition) or 0) < end for partition, end in ends.items()):
                try:
                    polled = await consumer.poll(timeout_ms=500)
                except ApiError as error:
                    raise Violation(Invariant.COMPLETE_HISTORY, f"a consumer fails: {error!r}") from error
                for record in polled:
                    partition = TopicPartition(record.topic, record.partition)
                    records[partition].append(Found(record.offset, record.key, record.timestamp))
    return contents


async def check_exact(members: Members, original: Contents, point: Manifest, random: Random) -> Contents:
    """Compare a restored cluster with the `original` at a restore point, and return its contents."""
    restored = await read_contents(members)
    async with Admin(**members.settings("auditor")) as admin:
        for partition in _COMPARED:
            copy = point.copy_of(partition)
            expected = [found for found in original.uncommitted[partition] if found.offset < copy.end_offset]
            if restored.uncommitted[partition] != expected:
                raise Violation(Invariant.EXACT_RESTORE, f"{partition} has other records")
            committed = {found for found in original.committed[partition] if found.offset < copy.end_offset}
            is_settled = not copy.open_transactions and point.unchanged_end(copy) == copy.end_offset
            visible = set(restored.committed[partition])
            if visible - committed or (is_settled and committed - visible):
                raise Violation(Invariant.EXACT_RESTORE, f"{partition} has other committed records")
            for wanted in random.sample(expected, min(1, len(expected))):
                result = (await find_offsets(cluster_of(admin), {partition: wanted.timestamp})).results[
                    partition
                ]
                first = next(found for found in expected if found.timestamp >= wanted.timestamp)
                if not 0 <= result.offset <= first.offset:  # a marker can come first
                    raise Violation(
                        Invariant.EXACT_RESTORE, f"the time of {partition}@{first.offset} is not found"
                    )
    return restored
