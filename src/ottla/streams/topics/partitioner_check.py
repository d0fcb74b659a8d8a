"""Warns if the producers for a stateful step seem to use different partitioners.

This works with a single partition, but a sample can't prove that any key is split. See `split_keys.py`.
"""

import logging
from collections.abc import Callable, Sequence
from typing import Final
from zlib import crc32

from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.murmur2 import key_hash
from ottla.streams.topics.split_keys import REMEDY, topics_sharing_state
from ottla.streams.topology.graph import Topology

Hashes = frozenset[Callable[[bytes], int]]

_MURMUR2: Final[Hashes] = frozenset({key_hash})
"""The default partitioner's hash function in Java and Ottla."""
_CRC32: Final[Hashes] = frozenset({crc32})
"""The default partitioner's hash function in librdkafka."""
_BOTH: Final = _MURMUR2 | _CRC32
_FIRST_POLLS: Final = 20
_FIRST_SAMPLES: Final = 64
"""How many records to check in each of the first polls. Later polls check just one, because hashing is
slow."""
_MISPLACED: Final = (
    "The keys in %s are not in the partitions that Kafka's default partitioner would choose, so the join "
    "of %s will miss records unless all these topics use the same partitioner. In producers that use "
    "librdkafka, such as confluent-kafka, set partitioner=murmur2_random. Alternatively, call "
    "`repartition` on each stream before the join or `to_table`, and reset the application."
)
_MIXED: Final = f"Results are wrong for any key that different kinds of producer write to %s. {REMEDY}"
_log = logging.getLogger("ottla.streams")


class PartitionerCheck:
    """Samples the input of stateful steps, and warns once per set of topics whose partitioners differ."""

    def __init__(self, topology: Topology, view: ClusterView) -> None:
        self._view = view
        self._polls = 0
        joins = (topology.inputs(one) | topology.inputs(other) for one, other in topology.copartitioned)
        self._joins = sorted({tuple(sorted(topics)) for topics in joins if len(topics) > 1})
        """The topics in each join that hasn't triggered a warning yet."""
        groups = (tuple(sorted(topics)) for topics in topics_sharing_state(topology))
        self._groups = [topics for topics in groups if topics not in self._joins]
        """Likewise, the topics that share any other state."""
        self._fits: dict[str, set[Hashes]] = {
            topic: set() for topics in self._joins + self._groups for topic in topics
        }
        """For each topic and sampled key, the hash functions that map the key to its actual partition."""

    def check(self, records: Sequence[RawRecord]) -> None:
        """Check a sample of the records from one poll."""
        if not (self._joins or self._groups) or not records:
            return

        self._polls += 1
        is_early = self._polls <= _FIRST_POLLS
        # Vary the position, because the same producer's records may come first in every poll.
        step = 1 + len(records) // _FIRST_SAMPLES if is_early else len(records)
        for record in records[self._polls % step :: step]:
            count = len(self._view.partitions_of(record.topic))
            if record.topic in self._fits and record.key and count > 1:
                fitting = (hash_of for hash_of in _BOTH if hash_of(record.key) % count == record.partition)
                self._fits[record.topic].add(frozenset(fitting))

        for topics in list(self._joins):
            if not _BOTH.intersection(*self._fits_of(topics)):
                self._joins.remove(topics)
                misplaced = [topic for topic in topics if not _MURMUR2.intersection(*self._fits[topic])]
                _log.warning(_MISPLACED, " and ".join(misplaced), " and ".join(topics))

        for topics in list(self._groups):
            # A key that neither hash explains reveals a custom partitioner, whose other keys fit by chance.
            if self._fits_of(topics) - {_BOTH} == {_MURMUR2, _CRC32}:
                self._groups.remove(topics)
                _log.warning(_MIXED, " or ".join(topics))

    def _fits_of(self, topics: Sequence[str]) -> set[Hashes]:
        return set().union(*(self._fits[topic] for topic in topics))
