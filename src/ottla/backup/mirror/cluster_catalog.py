"""Follows a cluster's remote log metadata as an ordinary client."""

import asyncio
from collections.abc import Iterator

from ottla.backup.errors import UnstableCluster
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.overview.findings import NotFound
from ottla.overview.records.scanning.leaders import Leaders
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata
from ottla.server.runtime.tiering.metadata_topic import apply_batches
from ottla.server.runtime.tiering.peer_requests import PeerUnavailable

_UNAVAILABLE = f"A partition of {REMOTE_LOG_METADATA_TOPIC} is unavailable."


class ClusterCatalog:
    """The remote segments listed in `__remote_log_metadata`."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._topic_id = b""
        self._catalogs: list[Catalog] = []
        self._changed: set[int] = set()
        self._reading = asyncio.Lock()

    @property
    def partition_count(self) -> int:
        """The topic's partition count, or 0 if the topic hasn't been found yet."""
        return len(self._catalogs)

    def copies(self) -> Iterator[RemoteSegmentMetadata]:
        """Yield every remote segment that may have objects in the store."""
        for catalog in self._catalogs:
            yield from _copies(catalog)

    def pop_changed(self) -> Iterator[RemoteSegmentMetadata]:
        """Yield the segments from the metadata partitions that have changed since the last call."""
        while self._changed:
            yield from _copies(self._catalogs[self._changed.pop()])

    def is_finished(self, copy: RemoteSegmentMetadata) -> bool:
        return any(catalog.state_of(copy) is CopyState.FINISHED for catalog in self._catalogs)

    async def catch_up(self) -> None:
        """Read all records that were committed before this call. Raises KafkaError."""
        async with self._reading:
            try:
                await self._read(await Leaders.of(self._cluster, REMOTE_LOG_METADATA_TOPIC))
            except NotFound:
                pass  # brokers only create the topic when they first upload a segment
            except PeerUnavailable as error:
                raise UnstableCluster(str(error)) from None

    async def _read(self, leaders: Leaders) -> None:
        indexes = range(len(leaders.topic.partitions))
        starts = await leaders.offsets(indexes, EARLIEST)
        ends = await leaders.offsets(indexes, LATEST)
        if not 0 < len(indexes) == len(starts) == len(ends):
            raise UnstableCluster(_UNAVAILABLE)

        if (leaders.topic.id, len(indexes)) != (self._topic_id, self.partition_count):
            self._topic_id = leaders.topic.id
            self._catalogs = [Catalog() for _ in indexes]
            self._changed.clear()

        for index, catalog in enumerate(self._catalogs):
            while (position := max(catalog.next_offset, starts[index].offset)) < ends[index].offset:
                fetched = (await leaders.fetch({index: position}, is_committed_only=False)).get(index)
                if fetched is None or not fetched.records:
                    raise UnstableCluster(_UNAVAILABLE)
                self._changed.add(index)
                apply_batches(memoryview(fetched.records), catalog, TopicPartition(leaders.topic.name, index))


def _copies(catalog: Catalog) -> Iterator[RemoteSegmentMetadata]:
    for partition in catalog.partitions:
        yield from catalog.copies(partition)
