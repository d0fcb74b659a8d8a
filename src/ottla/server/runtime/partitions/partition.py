"""One partition on this broker: its log, its replica state, and the requests that wait for it."""

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Protocol

from ottla.host.ports import ColdRead
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset, Ticket, TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.transaction_version import TV_0
from ottla.server.core.log.append_refused import AppendRefused
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.disk_waits import DiskSteps, DiskWait, wait_for
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.partition_log import Appended, Origin, PartitionLog
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.log.truncation import Truncation
from ottla.server.core.replication.ack_waiters import AckWaiters, Committed, Deposed, Respond, Ticked, Wait
from ottla.server.core.replication.disk_space import DiskSpace
from ottla.server.core.replication.fetch_plan import epoch_error
from ottla.server.core.replication.fetch_sessions import FetchSession
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.replication.fsync_progress import FsyncProgress
from ottla.server.core.replication.leader import Effect, Event, LeaderReplica, ProposeIsr
from ottla.server.core.replication.topic_traffic import TopicTraffic
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines

_log = logging.getLogger("kafka.cluster.Partition")
ALL_IN_SYNC = -1
"""`acks=all`: all in-sync replicas must acknowledge the records."""
Watcher = Callable[[], None]


class Host(Protocol):
    """What a partition needs from its broker."""

    deadlines: Deadlines
    fsyncs: FsyncProgress
    space: DiskSpace

    def now(self) -> Now: ...
    def traffic_of(self, topic: str) -> TopicTraffic: ...
    def disk_failed(self, partition: "Partition", operation: str, error: OSError) -> None:
        """Report that an operation on the partition's files failed. `operation` describes the operation."""

    def propose_isr(self, partition: "Partition", proposal: ProposeIsr) -> None:
        """Propose another ISR to the controller."""

    def log_changed(self, partition: "Partition") -> None:
        """Report that the partition has a new log, or that its log has a new configuration."""

    def log_truncated(self, partition: "Partition") -> None:
        """Report that the log was truncated."""

    def checkpoint_log_start(self, partition: "Partition", done: Callable[[], None]) -> None:
        """Write the start offset of the log in the background, then call `done`."""


class Partition:
    """A replica on this broker. It changes between leading and following, and keeps its log."""

    __slots__ = (
        "_acks",
        "_append_watchers",
        "_deadline",
        "_deferreds",
        "_host",
        "_last_ticket",
        "_loading",
        "_watchers",
        "is_offline",
        "leader",
        "log",
        "replica",
        "switch",
        "topic_id",
        "topic_partition",
        "traffic",
    )

    def __init__(
        self,
        topic_partition: TopicPartition,
        topic_id: bytes,
        log: PartitionLog,
        replica: FollowerReplica,
        host: Host,
    ) -> None:
        """Create the partition. `replica` is a follower without a leader until the metadata is applied."""
        self.topic_partition = topic_partition
        self.topic_id = topic_id
        self.log = log
        self._host = host
        self.traffic = host.traffic_of(topic_partition.topic)
        """The topic's traffic counters, which all its partitions share."""
        self.is_offline = False
        self.switch: DiskWait | None = None
        """Set while a copy in another log directory takes the place of the log (`directory_moves.py`)."""
        self._loading: tuple[str, ...] = ()
        """Paths of the files that workers load into the page cache for readers."""
        self._acks = AckWaiters(replica.high_watermark)
        self._deferreds: dict[Ticket, Deferred[ErrorCode]] = {}
        self._last_ticket = 0
        self._watchers: dict[object, Watcher] = {}
        self._append_watchers: dict[object, Watcher] = {}
        self._deadline: Deadline | None = None
        self.replica: LeaderReplica | FollowerReplica = replica
        self.leader: LeaderReplica | None = None
        """The same as `replica` while this broker leads the partition and its disk works, else None."""

    @property
    def high_watermark(self) -> Offset:
        return self.replica.high_watermark

    @property
    def last_stable_offset(self) -> Offset:
        return self.log.last_stable_offset(self.replica.high_watermark)

    @property
    def is_committed(self) -> bool:
        """Whether all records in the log are committed."""
        return self.replica.high_watermark >= self.log.log_end_offset

    @property
    def waiting(self) -> int:
        """Number of requests that wait for this partition. Fetch sessions do not count."""
        watchers = sum(not isinstance(key, FetchSession) for key in self._watchers)
        return watchers + len(self._deferreds)

    def epoch_error(self, epoch: int) -> ErrorCode:
        """Compare a request's leader epoch with the current epoch, and return any error (KIP-320).

        `epoch` is -1 if the request has no leader epoch.
        """
        return epoch_error(epoch, self.replica.epoch)

    # Leading

    def lead(self, replica: LeaderReplica) -> None:
        """Start leading, or continue in a new leader epoch."""
        assert not self.log.changes.is_truncating, "a leader can append at any time"
        if self.leader is None:
            self._acks = AckWaiters(replica.high_watermark)
        self.replica = self.leader = replica
        self.log.epochs.assign(replica.epoch, self.log.log_end_offset)
        self.log.first_gap = None  # followers copy this log including its gaps
        if self.log.must_flush:  # records of earlier epochs also count only when they are on disk
            replica.log_end = max(replica.high_watermark, self.log.recovery_point)
        self.advance_high_watermark(self._host.now())
        self._schedule_deadline()
        self.wake()

    def advance_high_watermark(self, now: Now) -> None:
        """Recompute the high watermark at the start of a leader epoch."""
        if self.leader is not None:
            self._appended(self.leader, now)

    def append(
        self,
        data: memoryview | bytearray,
        now: Now,
        origin: Origin,
        required_acks: int,
        *,
        transaction_version: int = TV_0,
        header: BatchHeader | None = None,
    ) -> Appended:
        """Append a batch as leader. `PartitionLog.append` explains `header` and the errors.

        `required_acks` is -1 if all in-sync replicas must acknowledge the records.
        """
        leader = self._leader_for(required_acks, origin)
        try:
            appended = self.log.append(
                data,
                leader_epoch=leader.epoch,
                now=now,
                origin=origin,
                transaction_version=transaction_version,
                header=header,
            )
        except OSError as error:
            self.disk_failed("appending records to", error)
            raise
        traffic = self.traffic
        traffic.produces += 1
        traffic.records_in += appended[1] - appended[0] + 1  # the offsets; reading them by name is slower
        traffic.bytes_in += len(data)
        self._appended(leader, now)
        return appended

    def append_run(self, batches: Sequence[memoryview], now: Now, required_acks: int) -> list[int]:
        """Append client batches with one write, stopping before any batch that `append` must handle.

        Returns the first offset of each appended batch. Raises AppendRefused, and OSError if the disk fails.
        """
        leader = self._leader_for(required_acks, Origin.CLIENT)
        try:
            offsets = self.log.append_run(batches, leader_epoch=leader.epoch, now=now)
        except OSError as error:
            self.disk_failed("appending records to", error)
            raise
        if offsets:
            traffic = self.traffic
            traffic.produces += len(offsets)
            traffic.records_in += self.log.log_end_offset - offsets[0]
            traffic.bytes_in += sum(map(len, batches[: len(offsets)]))
            self._appended(leader, now)
        return offsets

    def _leader_for(self, required_acks: int, origin: Origin) -> LeaderReplica:
        """Return the leader. Raises AppendRefused if too few replicas are in sync, or disks are full."""
        leader = self.leader
        assert leader is not None, "only the leader appends records of clients"
        if required_acks == ALL_IN_SYNC and not leader.has_enough_in_sync_replicas:
            raise AppendRefused(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                f"The size of the current ISR {len(leader.isr)} is insufficient to satisfy the min.isr "
                f"requirement of {leader.min_isr} for partition {self.topic_partition}",
            )
        space = self._host.space
        if space.low_space and origin is Origin.CLIENT:
            space.check_room(self.topic_partition, leader)
        return leader

    def _appended(self, leader: LeaderReplica, now: Now) -> None:
        """Update the high watermark after an append, or start the flush that must come first."""
        if self.log.must_flush:
            self._host.fsyncs.awaited[self.topic_partition] = None
            self.log.sync_later(partial(self._flushed, leader, self.log.log_end_offset))
        elif leader.appended(self.log.log_end_offset, now):
            self._committed(now)
        if self._append_watchers:
            _call(self._append_watchers)

    def _flushed(self, leader: LeaderReplica, end: Offset, error: OSError | None) -> None:
        """Tell the leader that the records below `end` are flushed, so that they can be committed.

        An error was already reported to `disk_failed`.
        """
        self._host.fsyncs.has_progressed = True
        now = self._host.now()
        if error is None and self.leader is leader and end > leader.log_end and leader.appended(end, now):
            self._committed(now)

    def step(self, event: Event, now: Now) -> None:
        """Pass an event to the leader. Ignored if this broker no longer leads the partition."""
        if self.leader is not None:
            self._carry_out(self.leader.step(event, now), now)

    def _carry_out(self, effects: Sequence[Effect], now: Now) -> None:
        for effect in effects:
            if isinstance(effect, Committed):
                self._committed(now)
            elif isinstance(effect, ProposeIsr):
                self._host.propose_isr(self, effect)
            else:
                self.wake()

    def wait_committed(self, offset: Offset, deadline_ms: int, now: Now) -> Deferred[ErrorCode]:
        """Return a result that is set when all records below `offset` are committed, or at the deadline."""
        self._last_ticket += 1
        ticket = Ticket(self._last_ticket)
        deferred = self._deferreds[ticket] = Deferred()
        self._settle(self._acks.step(Wait(ticket, offset, deadline_ms), now))
        self._schedule_deadline()
        return deferred

    def wait_flushed(self) -> Deferred[ErrorCode]:
        """Return a result that is set when all records are on this leader's disk. Followers may lack them."""
        flushed: Deferred[ErrorCode] = Deferred()
        log = self.log

        def on_flushed(error: OSError | None) -> None:
            if self.leader is None:  # a follower may have to truncate the records
                flushed.settle(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            elif self.log is not log:  # the partition has moved to another log directory
                self.wait_flushed().on_result(flushed.settle)
            else:
                flushed.settle(ErrorCode.KAFKA_STORAGE_ERROR if error else ErrorCode.NONE)

        log.sync_later(on_flushed)
        return flushed

    # Following

    def follow(self, replica: FollowerReplica, now: Now) -> None:
        """Become a follower, even if the partition has no leader. Pending requests get an error."""
        self.replica = replica
        self.depose(now)

    def depose(self, now: Now) -> None:
        """Stop leading the partition. Requests that wait get an error."""
        self.leader = None
        self._settle(self._acks.step(Deposed(), now))
        self.wake()

    # Waiting

    def watch(self, key: object, watcher: Watcher, *, appends: bool = False) -> None:
        """Call `watcher` after each commit, until `unwatch`.

        If `appends` is true, call it after each append.
        """
        (self._append_watchers if appends else self._watchers)[key] = watcher

    def unwatch(self, key: object) -> None:
        """Stop calling the watcher with this key."""
        self._watchers.pop(key, None)
        self._append_watchers.pop(key, None)

    def wake(self) -> None:
        """Notify readers of a change."""
        if self._watchers:
            _call(self._watchers)

    def _committed(self, now: Now) -> None:
        if self._deferreds:
            self._settle(self._acks.step(Committed(self.replica.high_watermark), now))
        else:
            self._acks.high_watermark = self.replica.high_watermark
        if self._watchers:
            _call(self._watchers)

    def _settle(self, effects: list[Respond]) -> None:
        for effect in effects:
            self._deferreds.pop(effect.ticket).settle(effect.error)

    def _schedule_deadline(self) -> None:
        """Set one deadline for the requests that wait and for the next check of lagging followers."""
        due = [at for at in (self._acks.next_deadline(), self._next_check()) if at is not None]
        if due and (self._deadline is None or min(due) < self._deadline.at_ms):
            if self._deadline is not None:
                self._deadline.cancel()
            self._deadline = self._host.deadlines.at(min(due), self._on_deadline)

    def _next_check(self) -> int | None:
        return None if self.leader is None else self.leader.next_deadline()

    def _on_deadline(self) -> None:
        self._deadline = None
        now = self._host.now()
        self._settle(self._acks.step(Ticked(), now))
        check_ms = self._next_check()
        if check_ms is not None and check_ms <= now.mono_ms:
            self.step(Ticked(), now)
        self._schedule_deadline()

    # The disk

    def disk_failed(self, operation: str, error: OSError) -> None:
        """Take the log directory offline after a failed operation, which `operation` describes."""
        self._host.disk_failed(self, operation, error)

    def take_offline(self, now: Now) -> None:
        """Stop reading and writing, because the log directory has failed."""
        self.is_offline = True
        if isinstance(self.replica, FollowerReplica):
            self.replica.stop()
        self.depose(now)

    def update_config(self, config: LogConfig) -> None:
        """Apply a changed topic configuration."""
        self.log.update_config(config)
        self._host.log_changed(self)
        if self.leader is not None:
            self.leader.set_min_insync_replicas(config.min_insync_replicas)
        self.start_overdue_flush()
        self.wake()  # the log start offset advances when tiered storage is turned off

    def start_overdue_flush(self) -> None:
        """Start a flush that a crash has interrupted, or that a new `flush.messages` requires.

        An idle log would start none. A log with a gap is not flushed yet, because the next recovery must find
        the gap again.
        """
        log = self.log
        is_overdue = log.must_flush or log.recovery_point < log.segments.active.base_offset
        if is_overdue and log.first_gap is None and not self.is_offline:
            log.sync_later(lambda _: None)  # the log itself reports a failure

    def load(self, cold: ColdRead) -> None:
        """Load what a reader has missed in the page cache, and then wake all readers."""

        def on_loaded(error: OSError | None) -> None:
            self._loading = tuple(other for other in self._loading if other != path)
            if error is not None:
                self.disk_failed("reading records of", error)
            self.wake()
            _call(self._append_watchers)

        path = cold.path
        if path not in self._loading:
            self._loading += (path,)
            cold.load(on_loaded)

    def preload(self, read: Callable[[PartitionLog], object]) -> DiskSteps[None]:
        """Call `read` without blocking, for values that the log remembers. Handles the errors of the disk."""
        try:
            if not self.is_offline:
                yield from self.log.when_cached(partial(read, self.log))
        except LogGone:
            return
        except OSError as error:
            self.disk_failed("reading records of", error)

    def flush_recovered(self) -> DiskSteps[None]:
        """Flush recovered records that count only when flushed, so that clients see no lower high watermark.

        A log with a gap is not flushed yet, because the next recovery must find the gap again.
        """
        if self.log.must_flush and self.log.first_gap is None:
            with suppress(OSError):  # the log itself reports a failure
                yield from wait_for(self.log.sync_later)

    def settled(self) -> DiskSteps[None]:
        """Pause until neither a truncation nor a switch of log directories is under way."""
        while self.switch is not None or self.log.changes.is_truncating:
            if self.switch is not None:
                yield self.switch
            with suppress(OSError):  # the log itself reports a failure
                yield from self.log.changes.finished()

    def truncate_to(self, offset: Offset, *, fully: bool = False) -> DiskSteps[None]:
        """Remove all records from `offset` on, or `fully` and start at `offset`. Pause until that is on disk.

        Raises CorruptBatch, OSError, and LogGone if the partition gets another role meanwhile.
        """
        replica = self.replica
        yield from self._settled_as(replica)

        if fully:
            self.log.truncate_fully_and_start_at(offset, self._host.now())
            self._host.log_truncated(self)
        else:
            truncation = yield from self._prepare_truncation(offset)
            if (damage := truncation.producers.damage) is not None:
                _log.error("Skipped a corrupt batch while truncating %s: %s", self.topic_partition, damage)
            if self.log.truncate(truncation, self._host.now()):
                self._host.log_truncated(self)

        yield from self._settled_as(replica)

    def _prepare_truncation(self, offset: Offset) -> DiskSteps[Truncation]:
        """Run the log's preparation, and check after each step that the truncation is still wanted."""
        replica = self.replica
        steps = self.log.prepare_truncation(offset, self._host.now())
        while True:
            try:
                yield next(steps)
            except StopIteration as end:
                truncation: Truncation = end.value
                return truncation
            yield from self._settled_as(replica)

    def restart_after(self, replica: FollowerReplica, prefix: RemotePrefix) -> DiskSteps[None]:
        """Remove all local records, and continue after `prefix`. Raises LogGone if the role has changed."""
        yield from self._settled_as(replica)
        if not self.log.config.remote_storage_enable:
            raise LogGone
        self.log.restart_after(prefix, self._host.now())
        replica.skip_to(prefix.end)
        self._host.log_truncated(self)
        self._host.checkpoint_log_start(self, lambda: None)
        yield from self._settled_as(replica)

    def _settled_as(self, replica: LeaderReplica | FollowerReplica) -> DiskSteps[None]:
        yield from self.settled()
        self.require_role(replica)

    def require_role(self, replica: LeaderReplica | FollowerReplica) -> None:
        """Raise LogGone if `replica` may no longer change the log, which can happen during any pause."""
        if self.replica is not replica or self.is_offline or self.log.is_deleted:
            raise LogGone

    def advance_log_start(self, offset: Offset, on_durable: Callable[[], None] = lambda: None) -> None:
        """Delete records before `offset`. Call `on_durable` when a crash can't bring them back."""
        self.log.advance_log_start(offset)
        self._host.checkpoint_log_start(self, on_durable)
        self.wake()


def _call(watchers: dict[object, Watcher]) -> None:
    for watcher in list(watchers.values()):
        watcher()


def wait_until_committed(
    partition: Partition, offset: Offset, deadline_ms: int, now: Now
) -> Deferred[ErrorCode] | None:
    """Wait until all records below `offset` are committed. Return None if they are, the usual case."""
    if partition.high_watermark >= offset:
        return None
    return partition.wait_committed(offset, deadline_ms, now)
