"""Delivers replayed dead letters to a share consumer, like the records that brokers deliver."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ottla.client.administering.configs import describe_configs
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.group_replays import Processor
from ottla.client.consuming.share_deliveries import ShareDeliveries
from ottla.client.consuming.share_membership import ShareMembership
from ottla.client.core.admin.share_groups import describe_share_group
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.core.dead_letter import reader_name
from ottla.client.core.health import WaitingRecord
from ottla.client.core.outages import is_kafka_outage
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.replays import Replay, ReplayTarget, follow_replays
from ottla.client.dead_letters.states import write_states
from ottla.client.runtime.background import Background
from ottla.client.runtime.closing import closing
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

_QUEUE_SETTING: Final = "errors.deadletterqueue.topic.name"
_LIMIT_SETTING: Final = "share.delivery.count.limit"
_DEFAULT_LIMIT: Final = 5
_CLOSING_S: Final = 5


class ShareReplays(ReplayTarget):
    """The replays of one share consumer, from the brokers' dead-letter queue and the topic of `process`."""

    def __init__(
        self,
        settings: ClientSettings,
        group_id: str,
        membership: ShareMembership,
        deliveries: ShareDeliveries,
    ) -> None:
        self._cluster = Cluster(settings.addresses, settings, lambda _: None)
        """On the consumer's own connections, each request would wait behind a fetch."""
        self._group_id = group_id
        self._membership = membership
        self._deliveries = deliveries
        self.reader = reader_name("share-group", group_id)
        self._background = Background(deliveries.fail)
        self.processor: Processor | None = None
        """Set during `process`."""
        self._delivery_count_limit = _DEFAULT_LIMIT
        self._topics: set[str] = set()
        self._delivering = asyncio.Lock()
        """Allows one replay at a time, because two dead letters can have the same origin."""

    def start(self) -> None:
        self._background.start(self._follow_group_settings())

    async def close(self) -> None:
        async with closing(self._cluster.close):
            await self._background.stop()

    def follow(self, topic: str | None) -> None:
        """Take the replays of a dead-letter topic from now on."""
        if topic and topic not in self._topics and not self._cluster.is_closed:
            self._topics.add(topic)
            self._background.start(follow_replays(self._cluster.settings, topic, self.reader, self))

    async def _follow_group_settings(self) -> None:
        group = ConfigResource(ConfigResourceType.GROUP, self._group_id)
        while True:
            with suppress(KafkaError):  # most groups have no queue, and so do not need DescribeConfigs
                entries = (await describe_configs(self._cluster, [group]))[group]
                values = {entry.name: entry.value for entry in entries}
                self._delivery_count_limit = int(values.get(_LIMIT_SETTING) or _DEFAULT_LIMIT)
                self.follow(values.get(_QUEUE_SETTING))
            await asyncio.sleep(self._cluster.settings.metadata_max_age_ms / 1000)

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        """Members share partitions. The member with the lowest id takes the replays of a partition."""
        members = sorted(
            (await self._cluster.call(describe_share_group(self._group_id))).members, reverse=True
        )
        owners = {partition: member.id for member in members for partition in member.assignment}
        return {origin for origin in origins if owners.get(origin) == self._membership.member_id}

    def is_last_delivery(self, record: RawRecord) -> bool:
        """Return whether the brokers would drop `record` if this consumer released it, or was killed."""
        return (record.delivery_count or 0) >= self._delivery_count_limit

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return () if self.processor is None else self.processor.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        if self.processor is not None:
            self.processor.skip(partition, offset)

    async def replay(self, replays: Sequence[Replay]) -> None:
        for replay in replays:
            try:
                if not await self.owned({replay.letter.origin}):  # a new member can take over at any time
                    return
            except KafkaError:
                return  # the follower asks again, and reports the error
            await self._deliver(replay)

    async def _deliver(self, replay: Replay) -> None:
        async with self._delivering:
            acknowledged = self._deliveries.add_replay(
                replay.record._replace(delivery_count=replay.record.attempt)
            )
            try:
                await self._write_outcome(replay, await asyncio.shield(acknowledged))
            except asyncio.CancelledError:
                if acknowledged.done():  # without its receipt, the next member would repeat the replay
                    with suppress(TimeoutError):
                        await asyncio.wait_for(self._write_outcome(replay, acknowledged.result()), _CLOSING_S)
                raise

    async def _write_outcome(self, replay: Replay, kind: Acknowledgement) -> None:
        outcome = replay.receipt if kind is Acknowledgement.ACCEPT else replay.rejection
        while True:
            try:
                return await write_states(self._cluster, outcome.topic, [outcome])
            except KafkaError as error:
                if not is_kafka_outage(error):
                    raise
                await self._cluster.back_off(1)
