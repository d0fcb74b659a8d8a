"""Replicates partitions from one leader over a single connection (`ReplicaFetcherThread`)."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from ottla.net.channel import Channel, Disconnected, Unreachable
from ottla.net.dialer import Dialer
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.log.files.disk_waits import DiskSteps
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.core.replication.append_steps import AppendSteps
from ottla.server.core.replication.fetch_session_handler import FetchSessionHandler, Key, PartitionEffects
from ottla.server.core.replication.follower import (
    FollowerReplica,
    Locate,
    Located,
    OffsetSpec,
    TruncateFullyAndStartAt,
    TruncateTo,
)
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.disk_steps import complete_all
from ottla.server.runtime.loop.fair_share import FairShare
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.follower_effects import apply_effects
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.server.ReplicaFetcherThread")
_TRUNCATION_WAIT_S = 0.25
"""How long truncations may delay the next fetch.

The delay is limited because that fetch also acknowledges other partitions' records.
"""
SkipRemotePrefix = Callable[[Partition, FollowerReplica], Awaitable[bool]]
"""Moves a log past the records that only exist in tiered storage, and returns whether that succeeded."""


class ReplicaFetcher:
    """Fetches its partitions from their leader in a loop, until it is cancelled."""

    def __init__(
        self,
        broker: int,
        broker_epoch: Callable[[], int],
        endpoint: Callable[[], Endpoint | None],
        client_id: str,
        dialer: Dialer,
        partitions: Partitions,
        clock: Clock,
        tasks: Tasks,
        skip_remote_prefix: SkipRemotePrefix | None,
    ) -> None:
        """`endpoint` returns the leader's address, or None if the leader isn't registered."""
        self._broker = broker
        self._endpoint = endpoint
        self._client_id = client_id
        self._clock = clock
        self._step_sizes = partitions.step_sizes
        self._share = FairShare(clock, self._step_sizes)
        self._dialer = dialer
        self._tasks = tasks
        self._skip_remote_prefix = skip_remote_prefix
        self._background: dict[asyncio.Task[None], None] = {}
        self._timeout_s = partitions.config.replica_socket_timeout_ms / 1000
        self._fsyncs = partitions.fsyncs
        self._partitions: dict[Key, Partition] = {}

        def is_throttled(key: Key) -> bool:
            copied = self._partitions.get(key)
            return copied is not None and partitions.is_throttled_follower(copied)

        throttle = partitions.throttles.follower
        self._core = FetchSessionHandler(broker, broker_epoch, partitions.config, throttle, is_throttled)
        self._changed = asyncio.Event()
        self._to_locate: list[tuple[Partition, FollowerReplica, Locate]] = []
        self._flushes: list[asyncio.Event] = []
        """The concurrent flushes that must finish before the next fetch."""
        self._channel: Channel | None = None

    def add(self, partition: Partition, replica: FollowerReplica) -> None:
        key = _key(partition)
        self._partitions[key] = partition
        self._core.add(key, replica)
        self._flush(partition)
        self._changed.set()

    def remove(self, partition: Partition) -> None:
        self._core.remove(_key(partition))
        self._partitions.pop(_key(partition), None)

    @property
    def has_lost_leader(self) -> bool:
        """Whether the connection is broken and hasn't been replaced yet.

        Replacing a broken connection can take a second.
        """
        return bool(self._partitions) and self._channel is not None and self._channel.is_broken

    async def run(self) -> None:
        while True:
            while self._flushes:
                await self._flushes.pop().wait()
                self._fsyncs.has_progressed = True

            self._changed.clear()
            request = self._core.next_request(self._clock.now())
            if request is None:
                await self._pause()
                continue

            try:
                response = await self._ask(request)
            except (Disconnected, UnsupportedVersion) as error:
                # The dialer logs an unreachable leader once, so don't repeat that on every attempt.
                if not isinstance(error, Unreachable):
                    _log.info("Error sending fetch request to the leader: %s", error)
                self._core.disconnected(self._clock.now())
                continue

            decided = self._core.handle_response(response, self._clock.now())
            del response  # free its records now, rather than when the next response arrives
            while decided:
                await self._apply(decided)
                decided = await self._locate_all()

    def close(self) -> None:
        """Cancel the background work and disconnect. The caller must cancel `run` itself."""
        for task in self._background:
            task.cancel()
        self._disconnect()

    def _disconnect(self) -> None:
        if self._channel is not None:
            self._channel.close()

    async def _pause(self) -> None:
        """Wait until there may be something to fetch."""
        due_ms = self._core.next_deadline()
        remaining_s = None if due_ms is None else max(1, due_ms - self._clock.mono_ms()) / 1000
        try:
            async with asyncio.timeout(remaining_s):
                await self._changed.wait()
        except TimeoutError:
            pass

    async def _apply(self, decided: list[PartitionEffects]) -> None:
        """Carry out the effects of one response."""
        steps = AppendSteps(self._step_sizes)
        truncations: list[PartitionEffects] = []
        others: list[DiskSteps[None]] = []
        for change in decided:
            if change.effects and isinstance(change.effects[0], (TruncateTo, TruncateFullyAndStartAt)):
                truncations.append(change)
            else:
                others.append(self._carry_out(change, steps))

        await complete_all(others, self._share)
        if truncations:
            await self._truncate_all(truncations)

    async def _truncate_all(self, truncations: list[PartitionEffects]) -> None:
        """Truncate logs in the background. A partition isn't fetched until its truncation has finished.

        Most truncations finish in time for the next fetch, but a deep truncation can take many seconds.
        """
        for change in truncations:
            change.replica.is_truncating = True

        share = FairShare(self._clock, self._step_sizes)
        task = self._start(complete_all(map(self._truncate, truncations), share))
        await asyncio.wait([task], timeout=_TRUNCATION_WAIT_S)

    def _truncate(self, change: PartitionEffects) -> DiskSteps[None]:
        replica = change.replica
        if (partition := self._partition_of(change.key, replica)) is not None:
            yield from apply_effects(partition, replica, change.effects, self._clock.now())
            replica.is_truncating = False
            self._resume(partition, replica)

    def _partition_of(self, key: Key, replica: FollowerReplica) -> Partition | None:
        """Return the partition, or None if it has since been removed or changed its leader epoch."""
        partition = self._partitions.get(key)
        return partition if partition is not None and partition.replica is replica else None

    def _start(self, work: Coroutine[Any, Any, None]) -> "asyncio.Task[None]":
        task = self._tasks.start(work)
        self._background[task] = None
        task.add_done_callback(self._background.pop)
        return task

    def _resume(self, partition: Partition, replica: FollowerReplica) -> None:
        """Resume fetching a partition once its background work has finished."""
        if self._partition_of(_key(partition), replica) is partition:
            self.add(partition, replica)

    def _carry_out(self, decided: PartitionEffects, steps: AppendSteps) -> DiskSteps[None]:
        replica = decided.replica
        partition = self._partition_of(decided.key, replica)
        if partition is None:
            self._core.reset_session()
            return

        locate = yield from apply_effects(partition, replica, decided.effects, self._clock.now(), steps)
        if locate == Locate(OffsetSpec.EARLIEST_LOCAL):  # don't block other partitions on the store
            self._start(self._skip(partition, replica))
        elif locate is not None:
            self._to_locate.append((partition, replica, locate))
        self._flush(partition)

    async def _skip(self, partition: Partition, replica: FollowerReplica) -> None:
        if self._skip_remote_prefix is None:
            _log.error(
                "Partition %s is tiered, but this broker has no remote store configured.",
                partition.topic_partition,
            )
        has_skipped = self._skip_remote_prefix and await self._skip_remote_prefix(partition, replica)
        error = ErrorCode.NONE if has_skipped else ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE
        replica.step(
            Located(OffsetSpec.EARLIEST_LOCAL, partition.log.log_end_offset, error), self._clock.now()
        )
        self._resume(partition, replica)

    async def _locate_all(self) -> list[PartitionEffects]:
        """Ask the leader for the offsets that replicas need, and return the replicas' next effects."""
        decided = []
        while self._to_locate:
            partition, replica, locate = self._to_locate.pop()
            located = await self._locate(partition, replica, locate)
            decided.append(
                PartitionEffects(_key(partition), replica, replica.step(located, self._clock.now()))
            )
        return decided

    def _flush(self, partition: Partition) -> None:
        """Start a flush if `flush.messages` requires one before the next fetch acknowledges the records."""
        if partition.log.must_flush:
            flushed = asyncio.Event()
            self._flushes.append(flushed)
            partition.log.sync_later(lambda _: flushed.set())  # a failure stops the replica

    async def _locate(self, partition: Partition, replica: FollowerReplica, locate: Locate) -> Located:
        """Request the start or end offset of the leader's log."""
        requested = ListOffsetsPartition(
            partition_index=partition.topic_partition.partition,
            current_leader_epoch=replica.epoch,
            timestamp=locate.spec,
        )
        request = ListOffsetsRequest(
            replica_id=self._broker,
            topics=[ListOffsetsTopic(name=partition.topic_partition.topic, partitions=[requested])],
            include_producers=locate.spec is OffsetSpec.EARLIEST,
        )

        try:
            response = (await self._ask(request)).topics[0].partitions[0]
        except (Disconnected, UnsupportedVersion):
            return Located(locate.spec, -1, ErrorCode.NETWORK_EXCEPTION)
        return Located(locate.spec, response.offset, ErrorCode(response.error_code), response.producers)

    async def _ask(self, request: Message) -> Any:
        """Send a request to the leader, reconnecting first if necessary. Raises Disconnected."""
        endpoint = self._endpoint()
        if endpoint is None:
            raise Disconnected("it has no endpoint on the inter-broker listener")

        channel = self._channel
        if (
            channel is None
            or channel.closed
            or (channel.host, channel.port) != (endpoint.host, endpoint.port)
        ):
            self._disconnect()
            self._channel = None
            channel = self._channel = await self._dialer.connect(
                endpoint.listener, endpoint.host, endpoint.port, self._client_id
            )

        return await channel.request(request, timeout_s=self._timeout_s)


def _key(partition: Partition) -> Key:
    return partition.topic_id, partition.topic_partition.partition
