"""Reads and writes `__remote_log_metadata` (`TopicBasedRemoteLogMetadataManager`).

A broker only reads one of this topic's partitions when it needs to, and then reads it to the end. As a
result, each decision is based on all previously committed records, and an idle cluster sends no fetches.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record, records
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.wire.catalogue import remote_log_record_class
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreatableTopicConfig
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.metadata_records import decode_metadata_record, encode_metadata_record
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion
from ottla.server.config.tiering import MetadataTopicSettings
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.topics import Topic
from ottla.server.core.replication.follower import OffsetSpec
from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.records import (
    CopyState,
    PartitionId,
    RemoteSegmentMetadata,
    start_record,
    update_record,
)
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.tiering.peer_requests import TIMEOUT_S, LeaderRequests, PeerUnavailable

_FETCH_BYTES: Final = 64 * 1024
"""Kept small, because the records from one fetch are applied without yielding to the event loop."""
_ALL_IN_SYNC: Final = -1


class MetadataTopic:
    """Caches the catalogs that this broker has read. The async methods raise PeerUnavailable."""

    def __init__(
        self,
        broker: int,
        settings: MetadataTopicSettings,
        image: Callable[[], MetadataImage],
        create_topics: Callable[[Iterable[CreatableTopic]], None],
        channels: BrokerChannels,
        clock: Clock,
    ) -> None:
        """`create_topics` does not wait for the result."""
        self._broker = broker
        self._settings = settings
        self._image = image
        self._create_topics = create_topics
        self._channels = channels
        self._clock = clock
        self._catalogs: defaultdict[tuple[bytes, int], Catalog] = defaultdict(Catalog)
        self._reading: defaultdict[int, asyncio.Lock] = defaultdict(asyncio.Lock)

    def index_of(self, partition: PartitionId) -> int:
        """Return the metadata partition that lists the segments of `partition`. Raises PeerUnavailable."""
        return partition.metadata_partition(len(self._topic().partitions))

    def led_indexes(self) -> list[int]:
        topic = self._image().topics.by_name(REMOTE_LOG_METADATA_TOPIC)
        partitions = [] if topic is None else topic.sorted_partitions()
        return [index for index, state in partitions if state.leader == self._broker]

    async def read(self, index: int) -> Catalog:
        """Return a catalog that includes every record committed before this call."""
        async with self._reading[index]:
            topic = self._topic()
            leader = self._leader(topic, index)
            catalog = self._catalogs[topic.id, index]
            end = await leader.offset(OffsetSpec.LATEST)  # a new leader only responds once it knows the end
            while catalog.next_offset < end:
                await self._fetch(leader, topic, catalog)
            return catalog

    async def announce(self, copy: RemoteSegmentMetadata) -> None:
        await self._write(copy.partition, [start_record(copy, self._broker, self._clock.now().wall_ms)])

    async def update(self, copies: Sequence[RemoteSegmentMetadata], state: CopyState) -> None:
        """Change the state of some of one partition's remote segments. This is idempotent."""
        now_ms = self._clock.now().wall_ms
        updates = [update_record(copy, state, self._broker, now_ms) for copy in copies]
        await self._write(copies[0].partition, updates)

    async def _fetch(self, leader: LeaderRequests, topic: Topic, catalog: Catalog) -> None:
        start = catalog.next_offset
        requested = FetchPartition(
            partition=leader.partition.partition, fetch_offset=start, partition_max_bytes=_FETCH_BYTES
        )
        topics = [FetchTopic(topic=topic.name, topic_id=topic.id, partitions=[requested])]
        response = await leader.ask(FetchRequest(max_bytes=_FETCH_BYTES, topics=topics))
        leader.check(response.error_code)

        fetched = response.responses[0].partitions[0]
        if fetched.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            catalog.next_offset = max(start, await leader.offset(OffsetSpec.EARLIEST))
        else:
            leader.check(fetched.error_code)
            apply_batches(memoryview(fetched.records or b""), catalog, leader.partition)

        if catalog.next_offset == start:
            raise PeerUnavailable(f"The leader of {leader.partition} has no record at offset {start}.")

    async def _write(self, partition: PartitionId, messages: Sequence[Message]) -> None:
        topic = self._topic()
        index = self.index_of(partition)
        now_ms = self._clock.now().wall_ms
        values = (encode_metadata_record(message, 0) for message in messages)
        batch = build_batch([Record(offset, now_ms, None, value) for offset, value in enumerate(values)])
        data = [PartitionProduceData(index=index, records=bytes(batch))]

        request = ProduceRequest(
            acks=_ALL_IN_SYNC,
            timeout_ms=TIMEOUT_S * 1000,
            topic_data=[TopicProduceData(name=topic.name, topic_id=topic.id, partition_data=data)],
        )

        leader = self._leader(topic, index)
        response = await leader.ask(request)
        leader.check(response.responses[0].partition_responses[0].error_code)

    def _leader(self, topic: Topic, index: int) -> LeaderRequests:
        return LeaderRequests(
            self._channels, topic.partitions[index].leader, TopicPartition(topic.name, index)
        )

    def _topic(self) -> Topic:
        topic = self._image().topics.by_name(REMOTE_LOG_METADATA_TOPIC)
        if topic is None:
            self._create_topics([new_topic(self._settings, len(self._image().brokers.sorted()))])
            raise PeerUnavailable(f"The topic {REMOTE_LOG_METADATA_TOPIC} does not exist yet.")
        return topic


def new_topic(settings: MetadataTopicSettings, broker_count: int) -> CreatableTopic:
    """Return the definition of the metadata topic, for a cluster that doesn't have it yet."""
    replicas = settings.replication_factor or min(3, broker_count)
    configs = {
        "cleanup.policy": "delete",
        "retention.ms": -1,
        "retention.bytes": -1,
        "min.insync.replicas": settings.min_isr or (replicas + 1) // 2,
        # Brokers delete segments based on these records, so none may be lost in a power failure.
        "flush.messages": 1,
        "unclean.leader.election.enable": "false",
    }
    return CreatableTopic(
        name=REMOTE_LOG_METADATA_TOPIC,
        num_partitions=settings.partitions,
        replication_factor=replicas,
        configs=[CreatableTopicConfig(name=name, value=str(value)) for name, value in configs.items()],
    )


def apply_batches(data: memoryview, catalog: Catalog, partition: TopicPartition) -> None:
    """Apply whole batches to the catalog.

    Stop at a record that can't be decoded rather than skipping it, because it might list a remote segment.
    """
    try:
        for position, header in batches(data):
            for record in () if header.is_control else records(data, position, header):
                if record.offset >= catalog.next_offset:
                    catalog.apply(decode_metadata_record(record.value or b"", remote_log_record_class)[0])
                    catalog.next_offset = record.offset + 1
            catalog.next_offset = max(catalog.next_offset, header.last_offset + 1)
    except (ProtocolError, UnsupportedVersion, *UNREADABLE):
        raise PeerUnavailable(f"{partition} has an invalid record at offset {catalog.next_offset}.") from None
