"""Fetches records in background tasks."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.notices import ExtraWarning
from ottla.client.consuming.group_offsets import start_positions
from ottla.client.consuming.record_queue import Positions
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.consuming.user_code import Exit
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.offsets import list_offsets
from ottla.client.core.call import Node, RetriableError
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.deleted_records import RESET_SETTING, describe_deletion, reset_remedy
from ottla.client.core.consumer.fetcher import Fetch, Fetcher, OffsetOutOfRange
from ottla.client.core.consumer.settings import LATEST, ConsumerSettings
from ottla.client.core.offset_gaps import past_gap
from ottla.client.runtime.background import Background, ignore_outcome
from ottla.client.runtime.ports import current_ports
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_log = logging.getLogger("ottla.client")


class FetchSender:
    """Sends a `Fetcher`'s requests, and passes the fetched data to a `RecordStream`."""

    def __init__(
        self, cluster: Cluster, settings: ConsumerSettings, fetcher: Fetcher, background: Background
    ) -> None:
        self._cluster = cluster
        self._settings = settings
        self._fetcher = fetcher
        self._background = background
        self._wall_s = current_ports().wall_s
        self.stream = RecordStream(fetcher, self.wake, cluster.metrics)
        cluster.metrics.count("fetch.manager.offset.reset", 0)
        self._changed = asyncio.Event()
        self._looked_up = asyncio.Event()
        self._has_reset_policy = settings.auto_offset_reset != "none"
        self._awaiting_committed: set[TopicPartition] = set()
        """Partitions whose committed offsets must be fetched before `auto_offset_reset` applies."""
        self.load_positions: Callable[[Sequence[TopicPartition]], Awaitable[Positions]] | None = None
        """Loads the offsets that the application stores itself. These take precedence over the group's
        offsets."""
        self.reset_setting = RESET_SETTING
        """How the user can allow skipping deleted records."""
        self.metadata_is_stale = asyncio.Event()
        """Set when a partition's leader is unknown or has changed, so that the consumer refreshes its
        metadata."""

    @property
    def partitions(self) -> list[TopicPartition]:
        return self._fetcher.partitions

    def add(self, partitions: Iterable[TopicPartition]) -> None:
        """Start reading more partitions. Unless you seek, `auto_offset_reset` decides where they start."""
        self._fetcher.assign([*self._fetcher.partitions, *partitions])
        self._changed.set()

    async def start_positions(
        self, partitions: Sequence[TopicPartition]
    ) -> tuple[Positions, dict[str, bytes]]:
        """Return the stored or committed offsets for new partitions, along with their topic ids."""
        if partitions and self.load_positions is not None:
            try:
                positions = await self.load_positions(partitions)
            except Exit as carrier:
                self.stream.fail(carrier.error)
                raise

            if self._settings.group_id is not None:
                commits, _ = await start_positions(self._cluster, self._settings.group_id, partitions)
                stored = {
                    name: past_gap(offset, commits.get(name)) for name, (offset, *_) in positions.items()
                }
                positions = commits | stored if self._fetcher.has_group_start else stored
            return positions, self.topic_ids(partitions)

        if self._settings.group_id is None:
            return {}, {}
        return await start_positions(self._cluster, self._settings.group_id, partitions)

    def seek_to_committed(self, committed: Positions, topic_ids: Mapping[str, bytes]) -> None:
        """Seek to the group's committed offset in each partition that doesn't have a position yet."""
        for partition in self._without_position(set(committed)):
            self._fetcher.seek(partition, committed[partition].offset, committed[partition].leader_epoch)
            self._fetcher.bind_to_topic(partition, topic_ids[partition.topic])
            self.stream.queue.set_position(partition, committed[partition])

    def add_at_committed(self, partitions: set[TopicPartition]) -> None:
        """Add partitions that start at the group's committed offsets, unless the application seeks first."""
        self.add(partitions)
        self._awaiting_committed |= partitions

    def remove(self, partitions: Collection[TopicPartition]) -> None:
        """Stop reading these partitions, and forget their positions."""
        self._fetcher.assign(set(self._fetcher.partitions) - set(partitions))
        for partition in partitions:
            self.stream.queue.set_position(partition, None)

    def topic_ids(self, partitions: Iterable[TopicPartition]) -> dict[str, bytes]:
        """Return the topic ids that these partitions' positions refer to, keyed by topic name."""
        return {partition.topic: self._fetcher.topic_id(partition) for partition in partitions}

    def without_deleted(self, positions: Positions) -> Positions:
        """Filter out positions in topics that appear to have been deleted.

        Older brokers commit by topic name, so they would apply such a position to a recreated topic.
        """
        return {key: value for key, value in positions.items() if not self._fetcher.may_be_deleted(key)}

    async def wait_for_positions(self, timeout_s: float) -> None:
        """Wait up to `timeout_s` for `auto_offset_reset` to resolve an offset for every partition."""
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while self._has_reset_policy and None in map(self._fetcher.next_offset, self.partitions):
                    self._looked_up.clear()
                    await self._looked_up.wait()

    def wake(self) -> None:
        """Wake the fetch loop after the fetcher's state has changed."""
        self._changed.set()

    async def run(self) -> None:
        """Fetch until cancelled. Errors that only the application can handle are raised."""
        while True:
            self._changed.clear()
            while self._awaiting_committed:
                await self._seek_to_committed()
            for partition in self._fetcher.reset_recreated():
                _log.warning(
                    "The topic for partition %s was recreated, so auto_offset_reset applies.", partition
                )
                self.stream.queue.set_position(partition, None)

            now_ms = self._now_ms()
            if self._fetcher.needs_metadata:
                self._fetcher.needs_metadata = False
                self.metadata_is_stale.set()
            if self._has_reset_policy or not self.stream.is_paused:  # otherwise a listener may still seek
                await self._look_up(self._fetcher.positions_to_look_up(now_ms, int(self._wall_s() * 1000)))
            self._looked_up.set()
            if self._fetcher.failures:
                self.stream.wake()

            for fetch in self._fetcher.fetches(self._now_ms()):
                self._background.start(self._send(fetch))
            await self._until_changed()

    async def close(self) -> None:
        """Close the fetch sessions on all nodes, without waiting for the responses."""
        for fetch in self._fetcher.close_session_requests():
            with suppress(Disconnected, RetriableError):
                channel = await self._cluster.channel(Node(fetch.node))
                channel.send(fetch.request).add_done_callback(ignore_outcome)

    async def _until_changed(self) -> None:
        due_ms = self._fetcher.next_deadline()
        try:
            async with asyncio.timeout(None if due_ms is None else max(due_ms - self._now_ms(), 1) / 1000):
                await self._changed.wait()
        except TimeoutError:
            return

    async def _send(self, fetch: Fetch) -> None:
        sent_ms = self._now_ms()
        try:
            response = await self._cluster.request(Node(fetch.node), fetch.request)
        except (Disconnected, RetriableError):
            self._fetcher.handle_disconnect(fetch, self._now_ms())
        else:
            self._cluster.metrics.measure("fetch.manager.fetch.latency", self._now_ms() - sent_ms)
            fetched = self._fetcher.handle_response(fetch, response, self._now_ms())
            if fetched:
                self.stream.add(fetched)

            while self._fetcher.truncated:
                partition, end = self._fetcher.truncated.popitem()
                _log.warning(
                    "The log of %s was truncated. Continuing at offset %d.",
                    partition,
                    end.end_offset,
                )
                self.stream.drop_queued(partition, CommittedOffset(end.end_offset, end.epoch))
        self._changed.set()

    async def _seek_to_committed(self) -> None:
        partitions = self._awaiting_committed
        self._awaiting_committed = set()
        wanted = self._without_position(partitions)
        self.seek_to_committed(*await self.start_positions(wanted))

    def _without_position(self, partitions: set[TopicPartition]) -> list[TopicPartition]:
        fetcher = self._fetcher
        return [
            partition
            for partition in fetcher.partitions
            if partition in partitions and not fetcher.has_position(partition)
        ]

    async def _look_up(self, unknown: dict[TopicPartition, int]) -> None:
        by_leader: dict[int, dict[TopicPartition, int]] = {}
        for partition, timestamp in unknown.items():
            by_leader.setdefault(self._cluster.view.leader(partition), {})[partition] = timestamp

        for leader, timestamps in by_leader.items():
            for partition in timestamps:
                self._fetcher.apply_offset_lookup(partition, None, self._now_ms())
            if leader == NO_LEADER:
                self.metadata_is_stale.set()
            else:
                await self._look_up_at(leader, timestamps)

    async def _look_up_at(self, leader: int, timestamps: dict[TopicPartition, int]) -> None:
        call = list_offsets(leader, timestamps, read_committed=self._settings.read_committed)
        try:
            results = call.read(await self._cluster.request(call.to, call.request))
        except (Disconnected, RetriableError):
            self.metadata_is_stale.set()
            return

        for partition, result in results.items():
            if not self._fetcher.needs_lookup(partition, timestamps[partition]):
                continue
            if result.error is ErrorCode.NONE and result.offset < 0:
                self._fetcher.seek_to_time(partition, LATEST)  # every record is older than the timestamp
            elif result.error is ErrorCode.NONE and (
                deleted := self._fetcher.forbidden_skip(partition, result.offset)
            ):
                self._fetcher.reject_reset(partition, self._deletion_error(partition, deleted))
            elif result.error is ErrorCode.NONE:
                self._check_reset(partition, result.offset)
                if self._fetcher.apply_offset_lookup(partition, result.offset, self._now_ms()):
                    self.stream.queue.set_position(partition, CommittedOffset(result.offset))
            elif result.error.retriable:
                self.metadata_is_stale.set()
            else:
                raise ApiError(result.error)

    def _deletion_error(self, partition: TopicPartition, deleted: range) -> OffsetOutOfRange:
        group_id = self._settings.group_id
        if self.load_positions is not None:
            remedy = f"store the offset {deleted.stop} for this partition"
        elif group_id is None:
            remedy = "call seek_to_beginning"
        else:
            remedy = reset_remedy(group_id, self._cluster.address)

        reader = "The consumer" if group_id is None else f"The group {group_id}"
        text = describe_deletion(reader, partition, deleted, remedy=remedy, setting=self.reset_setting)
        return OffsetOutOfRange(text)

    def _check_reset(self, partition: TopicPartition, offset: int) -> None:
        """Report an offset reset.

        Raises OffsetOutOfRange if the reset would rewind past a stored offset.
        """
        replaced = self._fetcher.replaced_offset(partition)
        if replaced is None:
            return

        if self.load_positions is not None and offset < replaced:  # new records would look like duplicates
            raise OffsetOutOfRange(
                f"The stored offset for {partition} covers records that no longer exist. Was the topic "
                "recreated? Delete its stored offsets and restart the consumer."
            )

        self._cluster.metrics.count("fetch.manager.offset.reset")
        text = f"Offset {replaced} is out of range for partition {partition}, resetting it to {offset}."
        self._cluster.notify(ExtraWarning(f"{text} Records may be missing or repeated."))

    def _now_ms(self) -> int:
        return int(asyncio.get_running_loop().time() * 1000)
