"""Serves fetch requests according to `replication/fetch_plan.py`, waiting for enough bytes.

A read only locates slices of segment files. The bytes themselves are read when the response is written, and
also beforehand if the records are old enough to need verifying (`log/segments/verification.py`). A fetch
session only reads the partitions that may have changed, so idle partitions cost nothing.

Records that aren't in the page cache are skipped until a worker has loaded them. If a consumer's fetch finds
no other records, it waits for that worker even beyond its `max_wait_ms`. When the records come from an object
store, the fetch waits no longer than `max_wait_ms` or `remote.fetch.max.wait.ms`, whichever is greater.
"""

import asyncio
from collections.abc import Callable, Collection, Sequence
from functools import partial

from ottla.host.ports import ColdRead, RemoteRead
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.protocol.uuid import ZERO
from ottla.server.core.log.partition_log import OffsetOutOfRange
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.log.segments.verification import batches_per_partition
from ottla.server.core.replication.fetch_plan import (
    FetchingFollower,
    FetchParams,
    awaited_results,
    awaits_isr_change,
    read_end,
    rejected_read_result,
)
from ottla.server.core.replication.fetch_sessions import (
    UNKNOWN,
    FetchResult,
    FetchSession,
    RequestedPartition,
)
from ottla.server.core.replication.leader import Fetched
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.response_memory import ResponseMemory


class PendingFetch:
    """Tracks a fetch request from its arrival until its results are ready."""

    def __init__(
        self,
        partitions: Partitions,
        deadlines: Deadlines,
        requested: Collection[RequestedPartition],
        params: FetchParams,
        session: FetchSession | None = None,
        may_read: Callable[[RequestedPartition], bool] | None = None,
        *,
        memory: ResponseMemory | None = None,
    ) -> None:
        """Prepare to serve a request.

        Args:
            partitions: This broker's partitions.
            deadlines: This node's timers.
            requested: The partitions listed in the request.
            params: The parameters that apply to all partitions.
            session: The request's fetch session, whose partitions are read instead of `requested`.
            may_read: Returns whether the client may read a partition. None means that it may read them all.
            memory: Limits how much a consumer may fetch while other responses are still unread.
        """
        self._partitions = partitions
        self._deadlines = deadlines
        self._requested = requested
        self._params = params
        self._session = session
        self._may_read = may_read
        self._memory = memory

        self._find = partitions.find_leader if params.rack is None else partitions.find_replica
        """Looks up a partition. A consumer that specifies its rack may also read from a follower."""
        self._awaits_commits = (
            params.follower is not None
            and session is not None
            and partitions.config.replica_selector_class is not None
        )
        """Whether to send each new high watermark to the follower right away.

        This is needed when the follower has consumers of its own that are waiting for the high watermark.
        """

        self._deferred: Deferred[list[FetchResult]]
        """The deferred results. This attribute is only set if the request has to wait."""
        self._watched: list[Partition] = []
        self._deadline: Deadline | None = None
        self._is_scheduled = self._is_over = self._is_overdue = False
        self._is_loading = False
        """Whether every record found by the last read is still waiting to be loaded into the page cache."""
        self._partition_count = 0
        """How many partitions the current read covers."""
        self._is_full = False
        """Whether the last read left out records, because verifying them would have taken too long."""
        self._remote_deadline: Deadline | None = None
        self._has_waited_for_store = False

    def begin(self, now: Now) -> list[FetchResult] | Deferred[list[FetchResult]]:
        """Return the results, or a Deferred if there are fewer than `min_bytes` and the request may wait."""
        follower = self._params.follower
        session = self._session
        if follower is not None:
            self._partitions.last_fetch_ms[follower.broker] = now.mono_ms
            if session is not None and session.rechecks and self._partitions.may_join_isrs(follower.broker):
                session.start_rechecks()

        results = self._read_all(now, has_arrived=True)
        awaited = awaited_results(results, self._params)
        partition_count = len(self._requested if session is None else session.partitions)
        has_nothing_to_await = partition_count == len(results) - len(awaited)
        self._is_overdue = self._params.max_wait_ms <= 0
        if has_nothing_to_await or self._is_enough(awaited):
            self._count_throttled(results, now)
            if self._remote_deadline is not None:
                self._remote_deadline.cancel()
            return results

        self._deferred = Deferred()
        self._deadline = self._deadlines.at(now.mono_ms + self._params.max_wait_ms, self._time_out)
        self._watch_all()
        if follower is not None and (session is None or session.due):
            # This follower's fetch has advanced a high watermark, which may have caused a coordinator to
            # append to another partition.
            self._read_again_soon()
        return self._deferred

    def cancel(self) -> None:
        """Stop waiting."""
        self._is_over = True
        for deadline in (self._deadline, self._remote_deadline):
            if deadline is not None:
                deadline.cancel()
        if self._session is not None:
            self._session.on_due = None
        for partition in self._watched:
            partition.unwatch(self)

    # Waiting

    def _watch_all(self) -> None:
        """Arrange to read again whenever a partition has more data to send."""
        is_consumer = self._params.follower is None
        if self._session is not None:
            self._session.on_due = self._read_again_soon
            return

        for requested in self._requested:
            partition, _ = self._find(requested.topic, requested.topic_id, requested.partition)
            if partition is not None:
                partition.watch(self, self._read_again_soon, appends=not is_consumer)
                self._watched.append(partition)

    def _read_again_soon(self) -> None:
        """Read again after this event loop iteration, so that one response covers all its changes.

        A follower's fetch waits one extra iteration. Producers that have just received their responses send
        their next requests in quick succession, and without this delay each fetch would only return the
        records from the first of those requests.
        """
        if not self._is_scheduled:
            self._is_scheduled = True
            loop = asyncio.get_running_loop()
            if self._params.follower is None:
                loop.call_soon(self._read_again)
            else:
                loop.call_soon(loop.call_soon, self._read_again)

    def _read_again(self) -> None:
        self._is_scheduled = False
        if self._is_over:
            return
        now = self._partitions.now()
        results = self._read_all(now)
        if self._is_enough(results):
            self._complete(results, now)

    def _time_out(self) -> None:
        self._is_overdue = True
        self._read_again()

    def _stop_waiting_for_store(self) -> None:
        self._has_waited_for_store = True
        self._read_again()

    def _complete(self, results: list[FetchResult], now: Now) -> None:
        self.cancel()
        self._count_throttled(results, now)
        self._deferred.settle(results)

    def _count_throttled(self, results: Sequence[FetchResult], now: Now) -> None:
        """Count the response's bytes against the leader's replication throttle."""
        for result in results:
            if result.is_throttled and result.size:
                self._partitions.throttles.leader.record(result.size, now.mono_ms)

    def _is_enough(self, results: Sequence[FetchResult]) -> bool:
        size = 0
        awaits_commits = self._awaits_commits
        for result in results:
            if result.is_urgent or (awaits_commits and result.has_unsent_high_watermark):
                return True
            size += result.size

        if self._is_full:
            return True
        if self._is_overdue and self._params.follower is not None:
            # The follower's next fetch proves that it is alive, even if this disk hangs (`hanging_disk.py`).
            return True
        return not self._is_loading and (self._is_overdue or size >= self._params.min_bytes)

    # Reading

    def _read_all(self, now: Now, *, has_arrived: bool = False) -> list[FetchResult]:
        """Read the partitions in order, up to `max_bytes`. The first batch is always included.

        `has_arrived` is True for the request's first read, which records a follower's progress.
        """
        session = self._session
        results = []
        bytes_left = self._params.max_bytes
        is_first = True
        self._is_loading = self._is_full = False
        memory = self._memory
        if memory is not None and memory.fetch_bytes_max < bytes_left and self._params.follower is None:
            bytes_left = memory.fetch_bytes_max

        due = self._requested if session is None else session.due_partitions()
        self._partition_count = len(due)
        for requested in due:
            result = self._read_one(requested, bytes_left, is_first, now, has_arrived)
            if result.size:
                bytes_left = bytes_left - result.size
                is_first = False
            results.append(result)

        self._is_loading &= is_first
        return results

    def _read_one(
        self, requested: RequestedPartition, bytes_left: int, is_first: bool, now: Now, has_arrived: bool
    ) -> FetchResult:
        is_unnamed = self._params.uses_topic_ids and requested.topic_id == ZERO
        if is_unnamed or (self._may_read is not None and not self._may_read(requested)):
            error = ErrorCode.UNKNOWN_TOPIC_ID if is_unnamed else ErrorCode.TOPIC_AUTHORIZATION_FAILED
            return FetchResult(requested, error)

        partition, error = self._find(requested.topic, requested.topic_id, requested.partition)
        if partition is None:
            return FetchResult(requested, error)
        partition.traffic.fetches += has_arrived

        session = self._session
        params = self._params
        if session is not None and requested.watched is not partition:
            self._watch_for(session, requested, partition)

        replica = partition.replica
        log = partition.log
        end = None
        result = rejected_read_result(replica, log, requested, params, self._partitions.config)
        if result is None:
            result = FetchResult(requested)
            throttle = None
            if params.follower is not None:
                if has_arrived:
                    _record_progress(partition, requested, params.follower, now)
                throttle = self._partitions.leader_throttle(partition)
                result.is_throttled = throttle is not None
            end = read_end(replica, log, params, throttle, now.mono_ms)
            if end is not None:
                max_bytes = min(requested.max_bytes, bytes_left)
                self._read_records(partition, result, end, max_bytes, is_first, now)

        if not result.error:
            result.high_watermark = replica.high_watermark
            result.last_stable_offset = log.last_stable_offset(replica.high_watermark)
            result.log_start_offset = log.log_start_offset

        if session is not None and end is not None and requested.fetch_offset >= end and not result.is_unsent:
            session.mark_idle(result, needs_recheck=awaits_isr_change(replica, params))
        return result

    def _watch_for(self, session: FetchSession, requested: RequestedPartition, partition: Partition) -> None:
        """Subscribe the session to changes in the partition.

        Followers wait for appends, and usually don't wait for commits.
        """
        if requested.watched is not None:
            requested.watched.unwatch(session)
        requested.watched = partition

        is_follower = self._params.follower is not None
        on_commit = session.mark_due if is_follower and not self._awaits_commits else session.notify
        partition.watch(session, partial(on_commit, requested.key))
        if is_follower:
            partition.watch(session, partial(session.notify, requested.key), appends=True)

    def _read_records(
        self, partition: Partition, result: FetchResult, end: Offset, max_bytes: int, is_first: bool, now: Now
    ) -> None:
        """Locate the records below `end` and store them in `result`, or set its error."""
        log = partition.log
        offset = Offset(result.requested.fetch_offset)
        try:
            with log.cache_only:
                found = log.read(offset, max_bytes, end_offset=end, min_one_message=is_first)
                if found.length:
                    found.segment.file.require_cached(found.position, found.length)
                if offset < end and not log.recent_appends.include(offset, now.mono_ms):
                    batches_max = batches_per_partition(self._partition_count)
                    found, batch_count = log.verify(found, offset, batches_max)
                    self._is_full |= batch_count == batches_max
                if self._params.read_committed:
                    result.aborted = log.aborted_transactions(offset, found.next_offset)

            if found.length:
                result.slice = found
                result.size = found.length
                result.traffic = partition.traffic if self._params.follower is None else None
        except ColdRead as cold:
            self._wait_for(cold)
            if is_first or max_bytes > 0:
                partition.load(cold)
        except OffsetOutOfRange:
            result.error = ErrorCode.OFFSET_OUT_OF_RANGE
        except OSError as error:
            partition.disk_failed("reading records of", error)
            result.error = ErrorCode.KAFKA_STORAGE_ERROR
        except UNREADABLE as damage:
            partition.report_damage(offset, damage)
            result.error = ErrorCode.CORRUPT_MESSAGE

    def _wait_for(self, cold: ColdRead) -> None:
        """Hold the response while records are loaded, but only for a limited time if they are remote."""
        is_remote = isinstance(cold, RemoteRead)
        self._is_loading |= not (is_remote and self._has_waited_for_store)
        if isinstance(cold, RemoteRead) and self._remote_deadline is None:
            self._remote_deadline = self._deadlines.after(cold.wait_ms_max, self._stop_waiting_for_store)


def count_sent(results: Sequence[FetchResult]) -> None:
    """Add the record bytes in a consumer's response to the traffic counters."""
    for result in results:
        if result.traffic is not None:
            result.traffic.bytes_out += result.size


def _record_progress(
    partition: Partition, requested: RequestedPartition, follower: FetchingFollower, now: Now
) -> None:
    """Tell the leader that the follower has all records below its fetch offset."""
    log = partition.log
    offset = requested.fetch_offset
    if requested.log_start_offset < offset == log.log_start_offset:
        # We have deleted the follower's records, so we can't tell whether they have diverged. It must not
        # join the ISR until it has dropped them too, so repeat our log start until then.
        requested.sent_log_start = UNKNOWN
        return
    if log.log_start_offset <= offset <= log.log_end_offset:
        partition.step(Fetched(*follower, offset, requested.log_start_offset), now)
