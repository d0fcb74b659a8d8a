"""Fetches records in background tasks."""

import asyncio
import logging
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from ottla.client.attempt import CallTimedOut
from ottla.client.background import Background
from ottla.client.cluster import Cluster
from ottla.client.consuming.record_stream import Positions, RecordStream
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.admin.offsets import list_offsets
from ottla.client.core.call import Node, RetriableError
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.fetcher import Fetch, Fetcher
from ottla.client.core.consumer.settings import LATEST, ConsumerSettings
from ottla.client.ports import current_ports
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_log = logging.getLogger("ottla.client")


class FetchSender:
    """Sends the requests of a `Fetcher` and passes the data to a `RecordStream`."""

    def __init__(
        self, cluster: Cluster, settings: ConsumerSettings, fetcher: Fetcher, background: Background
    ) -> None:
        self._cluster, self._settings, self._fetcher = cluster, settings, fetcher
        self._background, self._wall_s = background, current_ports().wall_s
        self.stream: RecordStream[Any, Any]
        """Where the records go. Must be set before `run`."""
        self._changed = asyncio.Event()
        self._awaiting_committed: set[TopicPartition] = set()
        """Partitions whose committed offsets must be fetched before `auto_offset_reset` applies."""
        self.metadata_is_stale = asyncio.Event()
        """Set if a partition has no known leader, or has moved. The consumer then refreshes the metadata."""

    def add(
        self, partitions: Iterable[TopicPartition], positions: Mapping[TopicPartition, CommittedOffset]
    ) -> None:
        """Read more partitions. Those without a position start where `auto_offset_reset` says."""
        self._fetcher.assign([*self._fetcher.partitions, *partitions])
        for partition, position in positions.items():
            self._fetcher.seek(partition, position.offset)
        self._changed.set()

    def add_at_committed(self, partitions: set[TopicPartition]) -> None:
        """Read more partitions, from the offsets of `group_id` if it has any and no seek comes first."""
        self.add(partitions, {})
        self._awaiting_committed |= partitions

    def remove(self, partitions: Iterable[TopicPartition]) -> None:
        self._fetcher.assign(set(self._fetcher.partitions) - set(partitions))

    def without_deleted(self, positions: Positions) -> Positions:
        """Leave out positions in topics that seem deleted. A commit would apply them to a new topic."""
        return {key: value for key, value in positions.items() if not self._fetcher.may_be_deleted(key)}

    def wake(self) -> None:
        """Called when the state of the fetcher has changed."""
        self._changed.set()

    async def run(self) -> None:
        """Fetch until cancelled. Raises errors that only the application can handle."""
        while True:
            self._changed.clear()
            while self._awaiting_committed and self._settings.group_id is not None:
                await self._seek_to_committed(self._settings.group_id)
            for partition in self._fetcher.reset_recreated():
                _log.warning("The topic of %s was created again. auto_offset_reset applies.", partition)
                self.stream.set_position(partition, None)
            now_ms = self._now_ms()
            if self._fetcher.needs_metadata:
                self._fetcher.needs_metadata = False
                self.metadata_is_stale.set()
            unknown = self._fetcher.positions_to_look_up(now_ms, int(self._wall_s() * 1000))
            if unknown:
                await self._look_up(unknown)
            for fetch in self._fetcher.fetches(self._now_ms()):
                self._background.start(self._send(fetch))
            await self._until_changed()

    async def close(self) -> None:
        """End the fetch sessions on all nodes, without waiting for the responses."""
        for fetch in self._fetcher.last_fetches():
            with suppress(Disconnected, RetriableError):
                channel = await self._cluster.channel(Node(fetch.node))
                channel.send(fetch.request).add_done_callback(_ignore_result)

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
        self._changed.set()

    async def _seek_to_committed(self, group_id: str) -> None:
        partitions, self._awaiting_committed = self._awaiting_committed, set()
        wanted = self._without_position(partitions)
        if not wanted:
            return
        try:
            committed = await self._cluster.call(fetch_offsets(group_id, wanted, require_stable=True))
        except CallTimedOut:
            self._awaiting_committed |= partitions
            return
        for partition in self._without_position(set(committed)):
            self._fetcher.seek(partition, committed[partition].offset)
            self.stream.set_position(partition, committed[partition])

    def _without_position(self, partitions: set[TopicPartition]) -> list[TopicPartition]:
        fetcher = self._fetcher
        return [each for each in fetcher.partitions if each in partitions and not fetcher.has_position(each)]

    async def _look_up(self, unknown: dict[TopicPartition, int]) -> None:
        by_leader: dict[int, dict[TopicPartition, int]] = {}
        for partition, timestamp in unknown.items():
            by_leader.setdefault(self._cluster.view.leader(partition), {})[partition] = timestamp
        for leader, timestamps in by_leader.items():
            for partition in timestamps:
                self._fetcher.set_looked_up(partition, None, self._now_ms())
            if leader == NO_LEADER:
                self.metadata_is_stale.set()
            else:
                await self._look_up_at(leader, timestamps)

    async def _look_up_at(self, leader: int, timestamps: dict[TopicPartition, int]) -> None:
        call = list_offsets(leader, timestamps, read_committed=self._settings.read_committed)
        try:
            found = call.read(await self._cluster.request(call.to, call.request))
        except (Disconnected, RetriableError):
            self.metadata_is_stale.set()
            return
        for partition, result in found.items():
            if result.error is ErrorCode.NONE and result.offset < 0:
                self._fetcher.seek_to_time(partition, LATEST)  # all records are older
            elif result.error is ErrorCode.NONE:
                if self._fetcher.set_looked_up(partition, result.offset, self._now_ms()):
                    self.stream.set_position(partition, CommittedOffset(result.offset))
            elif result.error.retriable:
                self.metadata_is_stale.set()
            else:
                raise ApiError(result.error)

    def _now_ms(self) -> int:
        return int(asyncio.get_running_loop().time() * 1000)


def _ignore_result(response: "asyncio.Future[Any]") -> None:
    if not response.cancelled():
        response.exception()
