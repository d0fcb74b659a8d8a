"""Stops an application if producers with different partitioners split a stateful step's key.

Java and Ottla hash keys with murmur2, and librdkafka with CRC32. Producers that use different hashes are fine
as long as they write different keys, so only a key in both of its partitions proves that results are wrong.

A process sees only its own partitions. `partitioner_check.py` needs less evidence, and so only warns.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from itertools import groupby
from typing import Final
from zlib import crc32

from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.murmur2 import key_hash
from ottla.streams.tasks.waiting_records import partition_of
from ottla.streams.topology.graph import Topology, TopologyError

_REMEMBERED_KEYS: Final = 10_000
"""Half of them are the first keys, which may recur after a long time, and half are the newest ones."""
_CONFIRMATION_S: Final = 1
"""How long a key that seems split has to appear in a third partition."""
_POLL_MS: Final = 100
REMEDY: Final = (
    "Some producers hash keys as librdkafka does, and others as Java and Ottla do. "
    "In producers that use librdkafka, such as confluent-kafka, set partitioner=murmur2_random. To correct "
    "the records that they have already written, read each of these inputs with "
    "`app.stream(TOPIC).repartition(NAME)`, followed by `.to_table(NAME)` for a table. Then reset the "
    "application with its `reset` command, because its state is still in the old partitions."
)
_SPLIT: Final = (
    "The key at {place} is also in another partition of {topics}, so its results would be wrong. " + REMEDY
)


class SplitKeyCheck:
    """Remembers the partitions in which a process has seen the keys for its stateful steps."""

    def __init__(self, topology: Topology, view: ClusterView) -> None:
        self._view = view
        self._groups: dict[str, tuple[set[str], dict[int, int]]] = {}
        """For each topic, the topics that it shares state with, and their keys.

        A key is represented by its `hash`, and maps to a bit mask of its partitions.
        """
        for topics in topics_sharing_state(topology):
            self._groups |= dict.fromkeys(topics, (topics, {}))

    async def check(self, records: list[RawRecord], poll: Callable[..., Awaitable[list[RawRecord]]]) -> None:
        """Check the records from one poll, before they are processed. Raises TopologyError.

        A producer may write a key to every partition on purpose. While a key seems split, this method
        therefore polls for a moment longer, and appends what it gets to `records`.
        """
        if not self._groups:
            return

        now_s = asyncio.get_running_loop().time
        deadline_s = now_s() + _CONFIRMATION_S
        suspects = self._remember(records)
        while suspects := list(filter(self._is_split, suspects)):
            if now_s() >= deadline_s:
                first = suspects[0]
                topics = " or ".join(sorted(self._groups[first.topic][0]))
                place = f"offset {first.offset} of {first.topic}-{first.partition}"
                raise TopologyError(_SPLIT.format(place=place, topics=topics))
            await asyncio.sleep(_POLL_MS / 1000)  # a backlog must not be read into memory at full speed
            more = await poll(timeout_ms=_POLL_MS)
            suspects += self._remember(more)
            records += more

        for _, partitions in self._groups.values():
            _forget_middle(partitions)

    def _remember(self, records: Sequence[RawRecord]) -> list[RawRecord]:
        """Remember the records' partitions, and return the records that add a partition to a known key."""
        repeated = []
        for (topic, partition), run in groupby(records, partition_of):
            if topic not in self._groups:
                continue
            _, partitions = self._groups[topic]
            bit = 1 << partition
            for record in run:
                if not partitions.setdefault(hash(record.key), bit) & bit:
                    partitions[hash(record.key)] |= bit
                    repeated.append(record)
        return repeated

    def _is_split(self, record: RawRecord) -> bool:
        """Return whether a record's key has appeared in exactly its murmur2 and its CRC32 partition."""
        _, partitions = self._groups[record.topic]
        count = len(self._view.partitions_of(record.topic))
        if not record.key or not count:
            return False

        by_murmur2, by_crc32 = key_hash(record.key) % count, crc32(record.key) % count
        return partitions[hash(record.key)] == (1 << by_murmur2) | (1 << by_crc32)


def _forget_middle(partitions: dict[int, int]) -> None:
    """Reduce the keys to the first and the newest ones, once there are far too many."""
    if len(partitions) > 2 * _REMEMBERED_KEYS:
        for key in list(partitions)[_REMEMBERED_KEYS // 2 : -_REMEMBERED_KEYS // 2]:
            del partitions[key]


def topics_sharing_state(topology: Topology) -> list[set[str]]:
    """Return the sets of topics whose records reach a common store. Each has at least one input topic."""
    groups: list[set[str]] = []
    for name, store in topology.stores.items():
        if store.is_global:
            continue
        topics = topology.store_inputs(name)
        touching = [group for group in groups if group & topics]
        groups = [*(group for group in groups if not group & topics), topics.union(*touching)]
    return [topics for topics in groups if not topics <= topology.internal_topics()]
