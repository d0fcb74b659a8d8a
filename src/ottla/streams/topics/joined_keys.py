"""Stops an application if the topics of a join have text keys of different forms. See `key_forms.py`."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.serde import format_name
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.topics.offset_ranges import find_offset_ranges
from ottla.streams.topics.upgrades import RawConsumer
from ottla.streams.topology.graph import Source, Topology
from ottla.streams.topology.key_forms import KeyForms

_SAMPLED_OFFSETS: Final = 100
"""How much to read at each end of a partition."""
_SAMPLING_TIMEOUT_S: Final = 5
_POLL_MS: Final = 100


class _Side(NamedTuple):
    topics: set[str]
    forms: KeyForms


class JoinedKeyCheck:
    """Watches the keys of each join's topics, until both sides have shown a common form."""

    def __init__(self, topology: Topology) -> None:
        self._internal_topics = topology.internal_topics()
        with_text_keys = {
            topology.topic(topic)
            for node in topology.nodes.values()
            if isinstance(node, Source) and format_name(node.key) == "text"
            for topic in node.topics
        }
        joins = (
            (topology.inputs(one), topology.inputs(other))
            for one, other in topology.copartitioned
            if (one, other) not in topology.processor_lookups
        )
        self._joins = [
            (_new_side(one), _new_side(other))
            for one, other in joins
            if one | other <= with_text_keys and one.isdisjoint(other)
        ]

    def check(self, records: Sequence[RawRecord]) -> None:
        """Check records before they are processed. Raises TopologyError."""
        if self._joins:
            self._add(records)
            for one, other in self._joins:
                one.forms.check(other.forms)

    async def check_inputs(self, create_consumer: Callable[[], RawConsumer]) -> None:
        """Check the newest and the oldest records of the inputs. Raises TopologyError.

        After a restart, a table may not get another record for weeks. And if a topic's keys have changed
        their form, its oldest records alone would stop a join that works.
        """
        topics = {topic for join in self._joins for side in join for topic in side.topics}
        if not (inputs := sorted(topics - self._internal_topics)):
            return

        # An unavailable partition must not delay the others, and the tasks report their own read errors.
        async with create_consumer() as consumer:
            with suppress(TimeoutError, KafkaError):
                async with asyncio.timeout(_SAMPLING_TIMEOUT_S):
                    await self._sample(consumer, inputs)
        self.check(())

    async def _sample(self, consumer: RawConsumer, topics: list[str]) -> None:
        cluster = cluster_of(consumer)
        view = await cluster.refresh(topics)
        partitions = [
            TopicPartition(topic, index)
            for topic in topics
            for index in range(len(view.partitions_of(topic)))
        ]
        ranges = await find_offset_ranges(cluster, partitions, read_committed=True)

        offsets = {partition: range(start, end) for partition, (_, start, end) in ranges.items()}
        for part in (slice(-_SAMPLED_OFFSETS, None), slice(_SAMPLED_OFFSETS)):
            await self._read(
                consumer, {partition: whole[part] for partition, whole in offsets.items() if whole}
            )

    async def _read(self, consumer: RawConsumer, offsets: Mapping[TopicPartition, range]) -> None:
        unread = list(offsets)
        consumer.assign(unread)
        for partition in unread:
            consumer.seek(partition, offsets[partition].start)

        while unread and self._joins:
            self._add(await consumer.poll(timeout_ms=_POLL_MS))
            unread = [
                partition
                for partition in unread
                if (consumer.position(partition) or 0) < offsets[partition].stop
            ]
            consumer.assign(unread)

    def _add(self, records: Sequence[RawRecord]) -> None:
        for join in self._joins:
            for topics, forms in join:
                forms.add(record.key for record in records if record.topic in topics)
        self._joins = [(one, other) for one, other in self._joins if not one.forms.shares_form(other.forms)]


def _new_side(topics: set[str]) -> _Side:
    return _Side(topics, KeyForms(f"the keys of {' and '.join(sorted(topics))}"))
