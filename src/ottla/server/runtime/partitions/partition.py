"""A partition on this broker, with its log, its replica state and the requests waiting on it."""

import logging
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, Protocol

from ottla.host.ports import ColdRead
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset, Ticket, TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.transaction_version import TV_0
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait, wait_for
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.partition_log import Appended, Origin, PartitionLog
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.log.step_sizes import StepSizes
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
ALL_IN_SYNC: Final = -1
"""`acks=all`: all in-sync replicas must acknowledge the records."""
Watcher = Callable[[], None]


class Host(Protocol):
    """The services that a partition needs from its broker."""

    deadlines: Deadlines
    fsyncs: FsyncProgress
    space: DiskSpace
    step_sizes: StepSizes

    def now(self) -> Now: ...
    def traffic_of(self, topic: str) -> TopicTraffic: ...
    def disk_failed(self, partition: "Partition", operation: str, error: OSError) -> None:
        """Report that `operation` failed on the partition's files."""

    def propose_isr(self, partition: "Partition", proposal: ProposeIsr) -> None:
        """Propose a new ISR to the controller."""

    def log_changed(self, partition: "Partition") -> None:
        """Report that the partition's log has been replaced or reconfigured."""

    def before_truncation(self, partition: "Partition", offset: Offset) -> None:
        """Announce that the log is about to be truncated to `offset`, or to restart there."""

    def on_log_truncated(self, partition: "Partition") -> None:
        """Report that the log was truncated."""

    def checkpoint_log_start(self, partition: "Partition", done: Callable[[], None]) -> None:
        """Checkpoint the log start offset in the background, then call `done`."""


class Partition:
    """A replica on this broker, which keeps its log as it switches between leader and follower."""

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
        """The topic's traffic counters, which are shared by all of its partitions."""
        self.is_offline = False
        self.switch: DiskWait | None = None
        """Set while the log is being replaced by its copy in another log directory (see
        `directory_moves.py`)."""
        self._loading: tuple[str, ...] = ()
        """Paths of the files that workers are currently loading into the page cache for readers."""

        self._acks = AckWaiters(replica.high_watermark)
        self._deferreds: dict[Ticket, Deferred[ErrorCode]] = {}
        self._last_ticket = 0
        self._watchers: dict[object, Watcher] = {}
        self._append_watchers: dict[object, Watcher] = {}
        self._deadline: Deadline | None = None

        self.replica: LeaderReplica | FollowerReplica = replica
        self.leader: LeaderReplica | None = None
        """The same object as `replica` while this broker leads the partition and its disk is working,
        otherwise None."""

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
        """The number of requests that are waiting on this partition, not counting fetch sessions."""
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
        self.log.first_gap = None  # followers will replicate this log, gaps included
        if self.log.must_flush:  # records from earlier epochs also only count once they are on disk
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
        """Append a batch as leader. See `PartitionLog.append` for `header` and the possible errors.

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
        traffic.records_in += appended[1] - appended[0] + 1  # indexing is faster than using the field names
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
        """Return the leader state. Raises AppendRefused if the ISR is too small or disks are full."""
        leader = self.leader
        assert leader is not None, "only the leader appends client records"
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
        """Update the high watermark after an append, or start a flush if one is required first."""
        if self.log.must_flush:
            self._host.fsyncs.awaited[self.topic_partition] = None
            self.log.sync_later(partial(self._flushed, leader, self.log.log_end_offset))
        elif leader.appended(self.log.log_end_offset, now):
            self._committed(now)

        if self._append_watchers:
            _call(self._append_watchers)

    def _flushed(self, leader: LeaderReplica, end: Offset, error: OSError | None) -> None:
        """Tell the leader that the records below `end` are flushed, so that they can be committed.

        Any error has already been reported to `disk_failed`.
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
        """Return a result that settles when all records below `offset` commit, or at the deadline."""
        self._last_ticket += 1
        ticket = Ticket(self._last_ticket)
        deferred = self._deferreds[ticket] = Deferred()
        self._settle(self._acks.step(Wait(ticket, offset, deadline_ms), now))
        self._schedule_deadline()
        return deferred

    def wait_flushed(self) -> Deferred[ErrorCode]:
        """Return a result that settles once all records are on the leader's disk, ignoring followers."""
        flushed: Deferred[ErrorCode] = Deferred()
        self.log.sync_later(partial(self._settle_flushed, flushed, self.log))
        return flushed

    def _settle_flushed(self, flushed: Deferred[ErrorCode], log: PartitionLog, error: OSError | None) -> None:
        if self.leader is None:  # a follower may have to truncate the records
            flushed.settle(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        elif self.log is not log:  # the partition has moved to another log directory
            self.wait_flushed().on_result(flushed.settle)
        else:
            flushed.settle(ErrorCode.KAFKA_STORAGE_ERROR if error else ErrorCode.NONE)

    # Following

    def follow(self, replica: FollowerReplica, now: Now) -> None:
        """Become a follower, even if the partition has no leader. Pending requests fail."""
        self.replica = replica
        self.depose(now)

    def depose(self, now: Now) -> None:
        """Stop leading the partition, and fail any requests that are waiting on it."""
        self.leader = None
        self._settle(self._acks.step(Deposed(), now))
        self.wake()

    # Waiting

    def watch(self, key: object, watcher: Watcher, *, appends: bool = False) -> None:
        """Call `watcher` after each commit, until `unwatch` is called.

        If `appends` is true, call it after each append instead.
        """
        (self._append_watchers if appends else self._watchers)[key] = watcher

    def unwatch(self, key: object) -> None:
        """Stop calling the watchers that were registered under `key`."""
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
        """Schedule one deadline that covers both waiting requests and the next follower lag check."""
        due = [at_ms for at_ms in (self._acks.next_deadline(), self._next_check()) if at_ms is not None]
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
        """Take the log directory offline, because `operation` has failed."""
        self._host.disk_failed(self, operation, error)

    def report_damage(self, offset: int, damage: Exception) -> None:
        """Report that the records at `offset` are unreadable. Readers retry, so this logs only once."""
        self.traffic.failed_fetches += 1
        if self.log.note_damage(offset):
            _log.error(
                "Error processing fetch at offset %d on partition %s: %s (run `ottla status` for the repair)",
                offset,
                self.topic_partition,
                damage,
            )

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
        """Start a flush that was interrupted by a crash, or that a new `flush.messages` value requires.

        An idle log would never start this flush by itself. A log with a gap isn't flushed yet, because the
        next recovery has to find the gap again.
        """
        log = self.log
        is_overdue = log.must_flush or log.recovery_point < log.segments.active.base_offset
        if is_overdue and log.first_gap is None and not self.is_offline:
            log.sync_later(lambda _: None)  # the log reports any failure itself

    def load(self, cold: ColdRead) -> None:
        """Load the data that a reader couldn't find in the page cache, then wake all readers."""
        if cold.path not in self._loading:
            self._loading += (cold.path,)
            cold.load(partial(self._on_loaded, cold.path))

    def _on_loaded(self, path: str, error: OSError | None) -> None:
        self._loading = tuple(other for other in self._loading if other != path)
        if error is not None:
            self.disk_failed("reading records of", error)
        self.wake()
        _call(self._append_watchers)

    def preload(self, read: Callable[[PartitionLog], object]) -> DiskSteps[None]:
        """Call `read` without blocking the event loop, so that the log caches the values that are read.

        A disk error takes the log directory offline instead of being raised.
        """
        try:
            if not self.is_offline:
                yield from self.log.read_when_cached(partial(read, self.log))
        except LogGone:
            return
        except OSError as error:
            self.disk_failed("reading records of", error)

    def flush_recovered(self) -> DiskSteps[None]:
        """Flush the recovered records, if this log requires a flush before the high watermark can advance.

        This keeps clients from seeing the high watermark go backwards. A log with a gap isn't flushed yet,
        because the next recovery has to find the gap again.
        """
        if self.log.must_flush and self.log.first_gap is None:
            with suppress(OSError):  # the log reports any failure itself
                yield from wait_for(self.log.sync_later)

    def wait_until_settled(self) -> DiskSteps[None]:
        """Wait until no truncation or log directory switch is in progress."""
        while self.switch is not None or self.log.changes.is_truncating:
            if self.switch is not None:
                yield self.switch
            with suppress(OSError):  # the log reports any failure itself
                yield from self.log.changes.finished()

    def truncate_to(self, offset: Offset) -> DiskSteps[None]:
        """Remove all records from `offset` onwards, and wait until the change is on disk.

        Raises CorruptBatch, OSError, or LogGone if the partition's role changes meanwhile.
        """
        replica = self.replica
        yield from self._settled_as(replica)

        truncation = yield from self._prepare_truncation(offset)
        if (damage := truncation.producers.damage) is not None:
            _log.error("Skipped a corrupt batch while truncating %s: %s", self.topic_partition, damage)
        if truncation.offset < self.log.log_end_offset:
            self._host.before_truncation(self, Offset(truncation.offset))
        if self.log.truncate(truncation, self._host.now()):
            self._host.on_log_truncated(self)

        yield from self._settled_as(replica)

    def restart_at(self, offset: Offset, producers: Iterable[ProducerEntry]) -> DiskSteps[None]:
        """Like `truncate_to`, but empty the log, and remember the `producers`' batches before `offset`."""
        replica = self.replica
        earlier = yield from self.log.prepare_restart(offset, producers)
        yield from self._settled_as(replica)

        self._host.before_truncation(self, offset)
        self.log.truncate_fully_and_start_at(offset, self._host.now(), earlier)
        self._host.on_log_truncated(self)

        yield from self._settled_as(replica)

    def _prepare_truncation(self, offset: Offset) -> DiskSteps[Truncation]:
        """Prepare to truncate the log, checking after each step that the truncation is still wanted."""
        replica = self.replica
        steps = self.log.prepare_truncation(offset, step_sizes=self._host.step_sizes)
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

        self._host.before_truncation(self, prefix.start)
        self.log.restart_after(prefix, self._host.now())
        replica.skip_to(prefix.end)
        self._host.on_log_truncated(self)

        yield from self._settled_as(replica)
        self._host.checkpoint_log_start(self, lambda: None)

    def _settled_as(self, replica: LeaderReplica | FollowerReplica) -> DiskSteps[None]:
        yield from self.wait_until_settled()
        self.require_role(replica)

    def require_role(self, replica: LeaderReplica | FollowerReplica) -> None:
        """Raise LogGone if `replica` is no longer allowed to change the log.

        A replica can lose that right during any pause.
        """
        if self.replica is not replica or self.is_offline or self.log.is_deleted:
            raise LogGone

    def advance_log_start(self, offset: Offset, on_durable: Callable[[], None] = lambda: None) -> None:
        """Delete the records before `offset`, and call `on_durable` once a crash can't restore them."""
        self.log.advance_log_start(offset)
        self._host.checkpoint_log_start(self, on_durable)
        self.wake()


def _call(watchers: dict[object, Watcher]) -> None:
    for watcher in list(watchers.values()):
        watcher()


def wait_until_committed(
    partition: Partition, offset: Offset, deadline_ms: int, now: Now
) -> Deferred[ErrorCode] | None:
    """Wait for the records below `offset` to commit. Return None if they already have (the usual case)."""
    if partition.high_watermark >= offset:
        return None
    return partition.wait_committed(offset, deadline_ms, now)
