"""Delivers replayed dead letters to a share consumer as if a broker had delivered them."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from ottla.client.administering.configs import describe_configs
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.processing.group_replays import Processor
from ottla.client.consuming.shares.deliveries import ShareDeliveries
from ottla.client.consuming.shares.membership import ShareMembership
from ottla.client.core.admin.share_groups import describe_share_group
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.core.dead_letter import reader_name
from ottla.client.core.health import WaitingRecord
from ottla.client.core.outages import is_kafka_outage
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.replays import ReplayTarget, follow_requests
from ottla.client.dead_letters.requests import OperatorRequests, Place, Replay, place_of
from ottla.client.dead_letters.states import StateRecord, write_states
from ottla.client.runtime.background import Background
from ottla.client.runtime.closing import closing
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

_QUEUE_SETTING: Final = "errors.deadletterqueue.topic.name"
_LIMIT_SETTING: Final = "share.delivery.count.limit"
_DEFAULT_LIMIT: Final = 5
_CLOSING_S: Final = 5
_WAITING_S: Final = 0.5
_NO_QUEUE: Final = (
    "Every restart uses up one delivery of each unfinished record, and the brokers drop a record after its "
    'last delivery. To keep such records, pass dead_letter_topic="{group}.failed" to `process`, or set '
    "{setting} on the group {group}."
)


class ShareReplays(ReplayTarget):
    """Follows replay requests for the brokers' dead-letter queue and `process`'s dead-letter topic."""

    def __init__(
        self,
        settings: ClientSettings,
        group_id: str,
        membership: ShareMembership,
        deliveries: ShareDeliveries,
    ) -> None:
        self._cluster = Cluster(settings.addresses, settings, lambda _: None)
        """Dedicated connections. On the consumer's own connections, every request would wait behind a
        fetch."""
        self._group_id = group_id
        self._membership = membership
        self._deliveries = deliveries
        self.reader = reader_name("share-group", group_id)

        self._background = Background(deliveries.fail)
        self.requests = OperatorRequests()
        self._processor: Processor | None = None
        """The active processor, while `process` is running."""
        self._delivery_count_limit = _DEFAULT_LIMIT
        self._topics: set[str] = set()
        self._own_topic: str | None = None

        self._delivered: dict[Place, Replay] = {}
        """Replays whose outcomes haven't been written yet."""
        self._outcomes = defaultdict[str, list[StateRecord]](list)
        self._writing = asyncio.Lock()

    def start(self) -> None:
        self._background.start(self._follow_group_settings())

    async def close(self) -> None:
        async with closing(self._cluster.close):
            await self._background.stop()

    def use_topic(self, topic: str | None) -> None:
        """Follow replay requests for the dead-letter topic that was passed to `process`."""
        self._own_topic = topic
        self._follow(topic)

    async def wait_until_loaded(self) -> None:
        """Wait for the operators' requests. Raises ValueError if there is no dead-letter queue at all."""
        if self._own_topic is None:
            await self._require_broker_queue()
        else:
            await self.requests.first_reads[self._own_topic].wait()

    async def _require_broker_queue(self) -> None:
        text = _NO_QUEUE.format(group=self._group_id, setting=_QUEUE_SETTING)
        while True:
            try:
                if await self._load_group_settings():
                    return
                raise ValueError(text)
            except KafkaError as error:
                if not is_kafka_outage(error):
                    raise ValueError(f"{text} The group's settings can't be read: {error}") from error
            await self._cluster.back_off(1)

    async def follow(self, processor: Processor) -> None:
        self._processor = processor
        try:
            await asyncio.Event().wait()
        finally:
            self._processor = None

    def _follow(self, topic: str | None) -> None:
        if topic and topic not in self._topics and not self._cluster.is_closed:
            self._topics.add(topic)
            self._background.start(follow_requests(self._cluster.settings, topic, self.reader, self))

    async def _follow_group_settings(self) -> None:
        while True:
            with suppress(KafkaError):  # most groups have no queue, so DescribeConfigs is optional
                await self._load_group_settings()
            await asyncio.sleep(self._cluster.settings.metadata_max_age_ms / 1000)

    async def _load_group_settings(self) -> bool:
        """Apply the group's settings, and return whether it has a dead-letter queue. Raises KafkaError."""
        group = ConfigResource(ConfigResourceType.GROUP, self._group_id)
        entries = (await describe_configs(self._cluster, [group]))[group]
        values = {entry.name: entry.value for entry in entries}

        self._delivery_count_limit = int(values.get(_LIMIT_SETTING) or _DEFAULT_LIMIT)
        self._follow(values.get(_QUEUE_SETTING))
        return bool(values.get(_QUEUE_SETTING))

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        """Return the partitions in `origins` whose replays this member handles.

        If several members share a partition, the member with the lowest id handles its replays.
        """
        members = sorted(
            (await self._cluster.call(describe_share_group(self._group_id))).members, reverse=True
        )
        owners = {partition: member.id for member in members for partition in member.assignment}
        return {origin for origin in origins if owners.get(origin) == self._membership.member_id}

    def is_last_delivery(self, record: RawRecord) -> bool:
        """Return whether the brokers would drop `record` if this consumer released it or crashed."""
        return (record.delivery_count or 0) >= self._delivery_count_limit

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return () if self._processor is None else self._processor.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        if self._processor is not None:
            self._processor.skip(partition, offset)

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Deliver replays.

        A processor receives all the replays at once, and confirms each replay before attempting it.
        """
        deliveries = []
        for replay in replays:
            if self._processor is not None:
                deliveries.append(self._deliver(replay))
            elif await self._is_own(replay):
                await asyncio.wait([self._deliver(replay)])
            else:
                return
        if deliveries:
            await asyncio.wait(deliveries, timeout=_WAITING_S)

    def waiting_replays(self) -> Iterable[RawRecord]:
        return [replay.record for replay in self._delivered.values()]

    def owns(self, record: RawRecord) -> bool:
        return self._deliveries.owns(record)

    async def confirm(self, record: RawRecord) -> bool:
        if (replay := self._delivered.get(place_of(record))) is None or not self.owns(record):
            return True

        is_own = await self._is_own(replay)
        if is_own is False:
            self._delivered.pop(place_of(record), None)  # so that no receipt is written
            self._deliveries.finish([record])
        return is_own is not None

    async def _is_own(self, replay: Replay) -> bool | None:
        """Return whether this member is responsible for a replay, or None if that can't be determined."""
        with suppress(KafkaError):  # the task that follows requests reports the error
            if await replay.read_state():  # a new member can take over at any time
                return replay.is_open and bool(await self.owned({replay.letter.origin}))
        return None

    def _deliver(self, replay: Replay) -> "asyncio.Task[None]":
        self._delivered[place_of(replay.record)] = replay
        return self._background.start(self._settle(replay))

    async def _settle(self, replay: Replay) -> None:
        acknowledged = self._deliveries.add_replay(
            replay.record._replace(delivery_count=replay.record.attempt)
        )
        try:
            await self._write_outcome(replay, await asyncio.shield(acknowledged))
        except asyncio.CancelledError:
            if acknowledged.done():  # without its receipt, the next member would repeat the replay
                with suppress(TimeoutError):
                    async with asyncio.timeout(_CLOSING_S):
                        await self._write_outcome(replay, acknowledged.result())
            raise

    async def _write_outcome(self, replay: Replay, kind: Acknowledgement) -> None:
        """Write a replay's outcome, batched with any others that have finished in the meantime."""
        if self._delivered.get(place_of(replay.record)) is not replay:
            return
        outcome = replay.receipt if kind is Acknowledgement.ACCEPT else replay.rejection
        outcomes = self._outcomes[outcome.topic]
        outcomes.append(outcome)

        async with self._writing:
            while outcome in (written := outcomes.copy()):
                try:
                    await write_states(self._cluster, outcome.topic, written)
                    del outcomes[: len(written)]
                except KafkaError as error:
                    if not is_kafka_outage(error):
                        raise
                    await self._cluster.back_off(1)
        del self._delivered[place_of(replay.record)]
