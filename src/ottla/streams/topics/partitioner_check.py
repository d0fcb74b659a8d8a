"""Detects joined topics whose producers send equal keys to different partitions."""

import logging
from collections.abc import Callable, Sequence
from typing import Final
from zlib import crc32

from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.murmur2 import key_hash
from ottla.streams.topology.graph import Topology

_HASHES: Final[Sequence[Callable[[bytes], int]]] = (key_hash, crc32)
"""The default partitioners' hash functions: one for Java and Ottla, and one for librdkafka."""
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
_log = logging.getLogger("ottla.streams")


class PartitionerCheck:
    """Samples records from joined topics, and warns once per join if their partitioners differ."""

    def __init__(self, topology: Topology, view: ClusterView) -> None:
        self._view = view
        self._polls = 0
        joins = (topology.inputs(one) | topology.inputs(other) for one, other in topology.copartitioned)
        self._joins = sorted({tuple(sorted(topics)) for topics in joins if len(topics) > 1})
        """The topics in each join that hasn't triggered a warning yet."""
        self._fitting = {topic: set(_HASHES) for topics in self._joins for topic in topics}
        """For each topic, the hash functions that map all sampled keys to their actual partitions."""

    def check(self, records: Sequence[RawRecord]) -> None:
        """Check a sample of the records from one poll."""
        if not self._joins or not records:
            return

        self._polls += 1
        is_early = self._polls <= _FIRST_POLLS
        for record in records[:: 1 + len(records) // _FIRST_SAMPLES] if is_early else records[:1]:
            fitting = self._fitting.get(record.topic)
            count = len(self._view.partitions_of(record.topic))
            if fitting and record.key and count > 1:
                fitting -= {hash_of for hash_of in fitting if hash_of(record.key) % count != record.partition}

        for topics in list(self._joins):
            if set.intersection(*(self._fitting[topic] for topic in topics)):
                continue
            self._joins.remove(topics)
            misplaced = [topic for topic in topics if key_hash not in self._fitting[topic]]
            _log.warning(_MISPLACED, " and ".join(misplaced), " and ".join(topics))
