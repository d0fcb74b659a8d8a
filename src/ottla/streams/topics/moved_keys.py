"""Stops an application if a new repartition would move keys away from their existing state.

State stays in the partition where its records arrived, but a repartition sends each key to its murmur2
partition. These are the same if the producers used murmur2 too, so we read the changelogs to find out.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.protocol.ids import TopicPartition
from ottla.protocol.murmur2 import key_hash
from ottla.streams.state.stores.logged import LoggedStore
from ottla.streams.state.stores.sessions import SessionStore, split_session_key
from ottla.streams.state.stores.windows import WindowStore, split_window_key
from ottla.streams.topics.offset_ranges import find_offset_ranges
from ottla.streams.topics.upgrades import RawConsumer, removed_repartitions
from ottla.streams.topology.graph import Sink, Store, Topology, TopologyError
from ottla.streams.topology.offset_metadata import decode_metadata
from ottla.streams.topology.reset_advice import RESET_OR_UNDO

_POLL_MS: Final = 100
_MOVED: Final = (
    "The topic {topic} may send keys away from their state in {store}, so results would be wrong. {cause} "
    f"{RESET_OR_UNDO}"
)
_NOT_MURMUR2: Final = "The state has keys outside the partitions that Kafka's default partitioner chooses."
_OWN_PARTITIONER: Final = "The repartition has its own partitioner."

Commits = Mapping[TopicPartition, CommittedOffset]


class MovedKeyCheck:
    """Checks the state behind new repartitions. A repeated check reads only the newer changelog records."""

    def __init__(self, topology: Topology, create_consumer: Callable[[], RawConsumer]) -> None:
        self._topology = topology
        self._create_consumer = create_consumer
        self._positions: dict[TopicPartition, int] = {}
        self.is_needed = False
        """Whether the last check found any existing store behind a new repartition."""

    async def check(self, committed: Commits) -> None:
        """Raise TopologyError if a key may move away from its state."""
        moved = _moved_stores(self._topology, committed)
        self.is_needed = bool(moved)
        for store, sink in moved:
            async with self._create_consumer() as consumer:
                if await self._has_moving_key(consumer, store, sink):
                    cause = _OWN_PARTITIONER if sink.partitioner else _NOT_MURMUR2
                    topic = self._topology.topic(sink.topic)
                    raise TopologyError(_MOVED.format(topic=topic, store=store.name, cause=cause))

    async def check_again(self) -> None:
        """Check the state that the previous version has added since, now that it has stopped."""
        if self.is_needed:
            async with self._create_consumer() as consumer:
                call = fetch_offsets(self._topology.application_id, None)
                await self.check(await cluster_of(consumer).call(call))
            self.is_needed = False

    async def _has_moving_key(self, consumer: RawConsumer, store: Store, sink: Sink) -> bool:
        """Return whether a store has a key that `sink` may send to another partition."""
        cluster, topic = cluster_of(consumer), self._topology.changelog(store.name)
        count = len((await cluster.refresh([topic])).partitions_of(topic))
        if count <= 1:
            return False

        partitions = [TopicPartition(topic, index) for index in range(count)]
        offset_ranges = await find_offset_ranges(cluster, partitions, read_committed=True)
        for partition, (_, start, end) in offset_ranges.items():
            consumer.assign([partition])
            consumer.seek(partition, max(start, self._positions.get(partition, start)))

            moving: set[bytes] = set()
            while (position := consumer.position(partition) or 0) < end:
                for record in await consumer.poll(timeout_ms=_POLL_MS):
                    key = record.key or b""
                    if record.value is None:
                        moving.discard(key)
                    elif sink.partitioner or key_hash(_record_key(store, key)) % count != partition.partition:
                        moving.add(key)
            if moving:
                return True
            self._positions[partition] = position
        return False


def _moved_stores(topology: Topology, committed: Commits) -> list[tuple[Store, Sink]]:
    """Return each store whose task has lost an input topic, and that has gained a repartition topic.

    Each store is paired with the sink that writes that repartition topic.
    """
    # Each commit has the ids of its task's changelogs, so it shows which topics a store's task has read.
    read_with: defaultdict[str, set[str]] = defaultdict(set)
    for (topic, _), commit in committed.items():
        for changelog in decode_metadata([commit.metadata]).topic_ids:
            read_with[changelog].add(topic)

    internal = topology.internal_topics() | removed_repartitions(topology, committed)
    sinks = [node for node in topology.nodes.values() if isinstance(node, Sink)]
    moved = []
    for subtopology in topology.subtopologies():
        inputs = set(map(topology.topic, subtopology.topics))
        for name in subtopology.stores:
            store, before = topology.stores[name], read_with[topology.changelog(name)]
            # A `LoggedStore` has keys of its own, and only assists a table or window store that is checked.
            if before - internal - inputs and not issubclass(store.kind, LoggedStore):
                gained = (topology.store_inputs(name) & internal) - before
                moved += [(store, sink) for sink in sinks if topology.topic(sink.topic) in gained]

    # Sinks with their own partitioner come first, because they also reject keys that the others accept.
    return sorted(moved, key=lambda pair: pair[1].partitioner is None)


def _record_key(store: Store, changelog_key: bytes) -> bytes:
    if issubclass(store.kind, SessionStore):
        return split_session_key(changelog_key)[0]
    if issubclass(store.kind, WindowStore):
        return split_window_key(changelog_key)[0]
    return changelog_key
