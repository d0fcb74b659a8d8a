"""Processes records in transactions: results, state and offsets are committed together.

All tasks of a process share one producer, and so one transaction. Between two commits, a task passes through
these states:

1. Unchanged: it has nothing to commit.
2. Changed (`_changed_tasks`): it has new offsets, store changes or results, none of which have left this
   process.
3. Writing (also in `_writing_tasks`): any results have gone to the producer, so only an abort can undo them.

If a step fails and will be retried, the transaction ends early, in the cheapest way that is still correct:

- The task waits in place if an asynchronous call has failed and the task has nothing else to commit. The
  task's pipeline is halted, and the task stays out of all commits until the call succeeds.
- The task is discarded (`_failed_tasks`) if it is not writing, or if the guarantee is `at_least_once`. The
  other tasks commit, and the runner restores this task from its last commit.
- Otherwise `MustAbort` aborts the transaction, and the runner restores all tasks.

`Retries` decides when the task resumes. An executor is never reused after it has raised an error.
"""

import asyncio
import logging
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from typing import Final

from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.consuming.offset_renewal import RENEWAL_INTERVAL_S
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets
from ottla.client.core.call import raise_error
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import Action
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.producer import Producer
from ottla.client.runtime.background import Background
from ottla.client.runtime.error_details import log_failure
from ottla.client.runtime.ports import current_ports
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.membership import Membership
from ottla.streams.runtime.async_calls import Supervision, finish_calls
from ottla.streams.runtime.changelog_buffer import ChangelogBuffer
from ottla.streams.runtime.idle_checks import IdleChecks
from ottla.streams.runtime.input_ends import InputEnds
from ottla.streams.runtime.input_reader import InputReader
from ottla.streams.runtime.metrics import StreamsMetrics
from ottla.streams.runtime.order_checks import OrderChecks
from ottla.streams.runtime.replay_queue import DeadLetterReplays
from ottla.streams.runtime.retries import Retries
from ottla.streams.runtime.table_ends import TableEnds
from ottla.streams.runtime.task_feeder import TaskFeeder
from ottla.streams.settings import StreamsSettings
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.joined_keys import JoinedKeyCheck
from ottla.streams.topics.partitioner_check import PartitionerCheck
from ottla.streams.topics.split_keys import SplitKeyCheck
from ottla.streams.topology.failures import Failure
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.work import CacheFlush, TimerCall, describe_work, position_of

_WAITING_POLL_MS: Final = 10
"""The poll timeout while records are waiting for other partitions, or while idle checks are running."""
_SHORT_WAIT_S: Final = 1
"""Once records or idle checks have waited this long, the short poll timeout no longer applies."""
_BACKLOG_POLL_S: Final = 1
"""The poll interval while one task has a backlog, so that the other tasks still receive records."""
_DEFERRING_TRANSACTIONS: Final = 100
"""How many transactions after an abort or a failed step defer their writes until just before the commit.

A transaction's timeout starts with its first write, so without deferring, a record that takes longer than the
timeout could abort every retry. In addition, a task that hasn't written anything yet can fail without forcing
an abort.

These transactions also bypass the record cache, so that a repeated failure is attributed to its input record.
"""
_TOO_MANY_STORES: Final = (
    "Task %s has too many stores to commit their formats with its offsets. An incompatible new version or a "
    "recreated topic may go unnoticed. Use shorter names for its steps, or split them up with "
    "`repartition`."
)
_RETRYING: Final = "A step raised %s at %s. Task %s will retry in %d ms or later."
_CACHED_CHANGE_FAILED: Final = (
    "A step raised %s on a change from the record cache. Reprocessing its records without the cache."
)
_log = logging.getLogger("ottla.streams")


class MustAbort(Exception):
    """A task failed after writing results, so all tasks must resume from their last commit."""


class TaskExecutor:
    """Feeds records to this process's tasks, and writes their results."""

    def __init__(
        self,
        topology: Topology,
        settings: StreamsSettings,
        *,
        consumer: Consumer[bytes | None, bytes | None],
        producer: Producer,
        offsets_cluster: Cluster,
        metrics: StreamsMetrics,
        retries: Retries,
        replays: DeadLetterReplays,
        joined_keys: JoinedKeyCheck,
        supervision: Supervision,
        background: Background,
        follows_abort: bool,
    ) -> None:
        """`offsets_cluster` needs its own connections, so that lookups don't queue behind a fetch.

        `follows_abort` means that this process's previous transaction was aborted.
        """
        self._consumer = consumer
        self._producer = producer
        self._settings = settings
        self._wall_s = current_ports().wall_s
        self._metrics = metrics
        self._now_s = asyncio.get_running_loop().time
        self._retries = retries
        self._replays = replays
        self._supervision = supervision
        self._progress = supervision.progress
        self._polled_s = self._now_s()

        self._ends = InputEnds(consumer, background)
        self._is_at_end = self._ends.is_at_end if topology.waits_for_inputs else lambda _: True
        self._reader = InputReader(consumer)
        self._table_ends = TableEnds(topology, offsets_cluster, background, self._reader.known_end)
        self.idle_checks = IdleChecks(
            topology,
            offsets_cluster,
            background,
            known_end=self._reader.known_end,
            stall_timeout_ms=settings.stall_timeout_ms,
        )
        self.order_checks = OrderChecks(topology, offsets_cluster, background, self._reader.known_end)
        self._joined_keys = joined_keys
        self._partitioners = PartitionerCheck(topology, cluster_of(consumer).view)
        self._split_keys = SplitKeyCheck(topology, cluster_of(consumer).view)

        self._feeders: dict[StreamTask, TaskFeeder] = {}
        """The running tasks, each with its fetched records. The tasks change only between transactions.

        A restored task is a new `StreamTask` with the same id, so it doesn't inherit any records.
        """
        self._turns: deque[TaskFeeder] = deque()
        """The feeders in round-robin order. The order persists across commits, so that no task is starved."""

        self._outputs: dict[StreamTask, list[EncodedRecord]] = {}
        """Results not yet handed to the producer, which `_discard` can still drop. Empty at commit time."""
        self._writing_tasks: set[StreamTask] = set()
        """The tasks whose `_outputs` have been handed to the producer. Empty between transactions."""
        self._failed_tasks: list[StreamTask] = []
        """The tasks whose work in this transaction was discarded. They are never in `_changed_tasks`."""
        self._has_failure = False
        """Whether any task has failed in this transaction, even one that is waiting in place."""
        self._deferring_transactions = _DEFERRING_TRANSACTIONS if follows_abort else 0
        """How many more transactions defer their writes."""
        self._changed_tasks: dict[StreamTask, None] = {}
        """An ordered set of the tasks whose offsets and state the next commit will include. Each has a
        feeder.

        A task can also be added between transactions, for example when a poll advances its offsets.
        """
        self._changelogs = ChangelogBuffer(producer)
        """Buffered store changes. They are written just before the commit, so that `_discard` can drop
        them."""
        self._is_in_transaction = False
        self._damage: ApiError | None = None
        """The error for a corrupt batch in an input. It is raised once the earlier records are committed."""
        self._warned_subtopologies: set[int] = set()
        """The sub-topologies whose incomplete offset metadata has already caused a warning."""

    def set_tasks(self, tasks: Iterable[StreamTask]) -> None:
        """Replace the running tasks. Tasks that remain keep their fetched records."""
        assert not self._is_in_transaction, "tasks start and stop only between transactions"

        before = self._feeders
        self._feeders = {task: before.get(task) or self._create_feeder(task) for task in tasks}
        self._turns = deque(self._feeders.values())
        self._changed_tasks = {task: None for task in self._changed_tasks if task in self._feeders}
        self._changed_tasks |= {
            task: None for task in self._feeders if task.must_commit and task not in before
        }

        self._changelogs.versioned = {
            topic_partition for task in self._feeders for topic_partition in task.versioned_changelogs()
        }
        self.idle_checks.set_tasks(self._feeders)
        self._metrics.set_tasks(self._feeders)
        self._replays.set_tasks(self._feeders)

    def _create_feeder(self, task: StreamTask) -> TaskFeeder:
        feeder = TaskFeeder(task, self._supervision)
        self._table_ends.add_waits(feeder.waiting)
        return feeder

    async def poll(self, timeout_ms: int) -> bool:
        """Wait up to `timeout_ms` for records or a timer. Return whether `run_transaction` has work."""
        self._retries.end_back_offs(self._may_start, self._now_s())
        feeders = self._free_feeders()
        self.idle_checks.update([feeder.task for feeder in feeders], self._now_ms())
        self.order_checks.update(feeders)

        if self._damage is not None:
            if not (self._is_in_transaction or any(feeder.has_backlog for feeder in feeders)):
                raise self._damage
            return True
        if self._ends.has_news or self._replays or any(feeder.task.pipeline.is_halted for feeder in feeders):
            return True
        if any(feeder.has_backlog for feeder in feeders):
            if all(feeder.waiting for feeder in feeders) or self._now_s() < self._polled_s + _BACKLOG_POLL_S:
                return True  # fetching more records would only use up memory
            timeout_ms = 0

        is_waiting = any(feeder.waiting and feeder.held_s < _SHORT_WAIT_S for feeder in feeders)
        if is_waiting or self.idle_checks.has_check_within(_SHORT_WAIT_S):
            timeout_ms = min(timeout_ms, _WAITING_POLL_MS)

        began_s = self._polled_s = self._now_s()
        try:
            records = await self._consumer.poll(
                max_records=self._settings.max_poll_records, timeout_ms=min(timeout_ms, self._next_timer_ms())
            )
        except ApiError as error:
            if error.code is not ErrorCode.CORRUPT_MESSAGE:
                raise
            self._damage = error
            return True
        self._metrics.measure("poll", self._now_s() - began_s)

        await self._split_keys.check(records, self._consumer.poll)
        self._ends.after_poll(self._feeders)
        self._joined_keys.check(records)
        self._partitioners.check(records)
        moved = self._reader.distribute(records, self._feeders)
        self._changed_tasks |= {task: None for task in moved if not task.pipeline.is_halted}
        for feeder in self._turns:
            feeder.unfetched_inputs = self._reader.unfetched(feeder.task, feeder.unfetched_inputs)
        await self._table_ends.after_poll(feeders)
        return self._has_work()

    @property
    def is_renewal_due(self) -> bool:
        """Whether a task is new, or its offsets were last renewed `RENEWAL_INTERVAL_S` ago."""
        now_s = self._now_s()
        return any(feeder.renewal_due_s <= now_s for feeder in self._renewable_feeders())

    def _renewable_feeders(self) -> list[TaskFeeder]:
        return [feeder for feeder in self._free_feeders() if not feeder.task.pipeline.is_halted]

    async def renew_offsets(self, membership: Membership) -> None:
        """Commit offsets to keep them from expiring.

        This skips tasks that are backing off, and doesn't run any steps.
        """
        assert not self._is_in_transaction, "an executor is not used again after an error"

        self._is_in_transaction = True
        async with self._committing(membership):
            for feeder in self._renewable_feeders():
                feeder.renewal_due_s = self._now_s() + RENEWAL_INTERVAL_S
                self._changed_tasks[feeder.task] = None

        self.idle_checks.after_commit(self._changed_tasks)
        self._changed_tasks.clear()
        self._is_in_transaction = False

    def _may_start(self, task_id: str) -> bool:
        """Return whether a failed task has been restored and all of its calls have finished."""
        is_restored = any(task.id == task_id for task in self._feeders)
        return is_restored and task_id not in self._progress.hung_calls.values()

    def _free_feeders(self) -> list[TaskFeeder]:
        """Return the feeders for the tasks that aren't backing off."""
        return [feeder for feeder in self._turns if feeder.task.id not in self._retries.held]

    @property
    def is_idle(self) -> bool:
        """Whether all results are committed, no records are waiting, and no timer is due."""
        has_due_timer = any(task.clock.next_due_ms <= self._now_ms() for task in self._feeders)
        return not (self._is_in_transaction or self._has_work() or has_due_timer or self._retries.held)

    def _has_work(self) -> bool:
        has_records = any(feeder.waiting or feeder.task.backfills for feeder in self._free_feeders())
        return (
            has_records
            or bool(self._changed_tasks)
            or self._next_timer_ms() == 0
            or self.idle_checks.has_result
        )

    def _now_ms(self) -> int:
        return int(self._wall_s() * 1000)

    def _next_timer_ms(self) -> int:
        """Return how long to wait for the next timer, or a large value if there is no timer."""
        tasks = (feeder.task for feeder in self._free_feeders() if not feeder.unfetched_inputs)
        next_ms = min((task.clock.wall_timers.wake_ms for task in tasks), default=TIME_MAX)
        return max(0, next_ms - self._now_ms())

    async def run_transaction(
        self, membership: Membership, is_paused: Callable[[], bool]
    ) -> list[StreamTask]:
        """Process records for one commit interval, in a single transaction.

        1. Alternate between processing and polling until the interval ends, a task fails or reaches its
           record limit, or the application is paused.
        2. Flush the record caches. This runs steps, so a task can still fail.
        3. Write the remaining results, and then the changelogs.
        4. Write the replay receipts and the offsets, and commit (`_committing`).
        5. Commit the local state. It comes last, because a changelog can redo a change, but not undo it.

        Any remaining records wait for the next transaction. Returns the tasks that failed and must resume
        from their last commit. Raises MustAbort, or a step's own error if the step won't be retried.
        """
        assert not self._is_in_transaction, "an executor is not used again after an error"

        ends_s = self._now_s() + self._settings.commit_interval_ms / 1000
        self._is_in_transaction = True
        self._failed_tasks = []
        self._has_failure = False

        async with self._committing(membership):
            await self._process(ends_s)
            while (remaining_ms := int((ends_s - self._now_s()) * 1000)) > 0 and not self._must_end():
                await self.poll(remaining_ms)
                if is_paused():
                    break
                await self._process(ends_s)

            commit_started_s = self._now_s()
            for task in list(self._changed_tasks):
                with self._running_steps(task):
                    await self._evict(task, 0)
                    self._collect_results(task, ())

            await self._write_outputs()
            if not self._producer.has_transactions:
                # Flush first, or restored state could reflect results that were never written.
                await self._producer.flush()
            await self._changelogs.write()
            self._check_before_commit()

        # If the process dies here, it restores the missing changes from the changelogs on its next start.
        for task in self._changed_tasks:
            ends = self._changelogs.end_offsets | task.offsets
            task.state.commit(
                {partition: ends[partition] for partition in task.changelogs() if partition in ends}
            )
            task.state.mark_current(self._now_ms())

        self._metrics.measure("commit", self._now_s() - commit_started_s)
        self._after_commit()
        return self._failed_tasks

    def _check_before_commit(self) -> None:
        changed = self._changed_tasks.keys()
        assert not self._outputs, "no offset is committed without its results"
        assert changed <= self._feeders.keys(), "only running tasks commit"
        assert changed.isdisjoint(self._failed_tasks), "a discarded task commits no offsets and no state"
        if self._producer.has_transactions:
            assert self._writing_tasks.isdisjoint(self._failed_tasks), "a discarded task commits no results"

    def _must_end(self) -> bool:
        """Return whether a task has failed or reached its record limit, or an input is damaged."""
        is_full = any(self._remaining_capacity(feeder) <= 0 for feeder in self._free_feeders())
        return self._has_failure or is_full or self._damage is not None

    def _remaining_capacity(self, feeder: TaskFeeder) -> int:
        return self._retries.records_max(feeder.task.id) - feeder.uncommitted

    def _after_commit(self) -> None:
        for task, feeder in self._feeders.items():
            if task.pipeline.is_halted:
                continue
            if (feeder.uncommitted or task.memo.passed) and task not in self._failed_tasks:
                self._progress.commit(task, (replay.record for replay in self._replays.started.get(task, ())))
                self._retries.commit(task.id, feeder.uncommitted, self._now_s())
            feeder.uncommitted = 0
            task.memo.after_commit()

        self._replays.after_commit()
        self.idle_checks.after_commit(self._changed_tasks)
        if self._changed_tasks:
            self._deferring_transactions = max(0, self._deferring_transactions - 1)

        self._changed_tasks.clear()
        self._writing_tasks.clear()
        self._changelogs.end_offsets.clear()
        self._is_in_transaction = False

    @asynccontextmanager
    async def _committing(self, membership: Membership) -> AsyncIterator[None]:
        """Commit results, store changes and offsets in one transaction.

        With `at_least_once`, there is no transaction, and the offsets are committed last.
        """
        if self._producer.has_transactions:
            async with self._producer.transaction():
                yield
                await self._replays.write_receipts(self._producer)
                if offsets := self._offsets_to_commit():
                    await self._producer.send_offsets(membership.identity, offsets)
            return

        yield
        await self._producer.flush()
        if self._changelogs.failure is not None:
            raise self._changelogs.failure
        await self._replays.write_receipts(self._producer)
        await self._producer.flush()

        if offsets := self._offsets_to_commit():
            group_id, generation, member_id, instance_id = membership.identity
            call = commit_offsets(
                group_id, offsets, generation=generation, member_id=member_id, instance_id=instance_id
            )
            for code in (await cluster_of(self._consumer).call(call)).values():
                raise_error(code)

    def _offsets_to_commit(self) -> dict[TopicPartition, CommittedOffset]:
        """Return the offsets for all inputs of each changed task, so that each carries the latest metadata.

        A task commits an offset even if only its timers produced results. This lets the coordinator reject
        the transaction if the process no longer owns the task.
        """
        offsets = {}
        for task in self._changed_tasks:
            metadata = task.offset_metadata()
            shared = metadata.encode()
            for partition, lanes in task.lanes.items():
                lane_offsets = {partition.topic: lanes.offsets} if len(set(lanes.offsets)) > 1 else {}
                text, is_complete = metadata._replace(lanes=lane_offsets).encode() if lane_offsets else shared
                offsets[partition] = CommittedOffset(lanes.offset, metadata=text)
                if not is_complete and task.subtopology.id not in self._warned_subtopologies:
                    self._warned_subtopologies.add(task.subtopology.id)
                    _log.warning(_TOO_MANY_STORES, task.id)
        return offsets

    async def _process(self, ends_s: float) -> None:
        """Process one batch per task, in round-robin order, until `ends_s`."""
        self._ends.has_news = False
        for _ in range(len(self._turns)):
            feeder = self._turns[0]
            self._turns.rotate(-1)
            if feeder.task.id in self._retries.held:
                continue

            has_worked = False
            with self._running_steps(feeder.task):
                has_worked = await self._process_batch(feeder, ends_s)
            if not self._deferring_transactions:
                await self._write_outputs()
            if self._has_failure or (has_worked and self._now_s() >= ends_s):
                break

    @contextmanager
    def _running_steps(self, task: StreamTask) -> Iterator[None]:
        """Monitor a task's steps. Before a retry, make the task wait in place or discard its work."""
        self._progress.enter_step(task)
        try:
            yield
        except Exception as error:
            failure = task.runner.failure
            if failure is None or failure.error is not error or not self._count_attempt(task, failure):
                raise
            self._has_failure = True
            self._deferring_transactions = _DEFERRING_TRANSACTIONS
            if self._can_wait_in_place(task, failure):
                self._changed_tasks.pop(task, None)
            else:
                self._discard(task)
        finally:
            self._progress.leave_step()

    def _can_wait_in_place(self, task: StreamTask, failure: Failure) -> bool:
        """Return whether a task can keep its failed work out of commits until the call succeeds.

        Earlier records must not be delayed along with the failed work. Also, if the work is being skipped,
        the task must restart so that the work leaves no effects.
        """
        has_results = task in self._outputs or task in self._writing_tasks
        is_alone = not has_results and self._feeders[task].uncommitted <= 1
        is_own = not isinstance(failure.work, CacheFlush) and task not in self._replays.started
        return task.pipeline.is_halted and is_alone and is_own and task.runner.given_up(failure.work) is None

    def _count_attempt(self, task: StreamTask, failure: Failure) -> bool:
        """Count a task's failure, and return whether its work will be retried."""
        work, error = failure
        if isinstance(work, CacheFlush):
            log_failure(_log, error, _CACHED_CHANGE_FAILED, type(error).__name__)
            return True

        task.memo.forget_unused()
        discarded = self._feeders[task].uncommitted
        decision = self._retries.count_attempt(
            task.id, failure, discarded, self._now_s(), has_progressed=task.pipeline.has_progressed
        )
        if decision.action is Action.GIVE_UP:
            return False

        if isinstance(work, TimerCall):
            self._retries.successes[position_of(work)].timer_call = task.memo.timer_calls.get(work.step)
        self._progress.fail(task, failure)
        log_failure(
            _log, error, _RETRYING, type(error).__name__, describe_work(work), task.id, decision.delay_ms
        )
        return True

    def _discard(self, task: StreamTask) -> None:
        """Drop a task's results, changes and offsets from the transaction. May raise MustAbort."""
        if task in self._writing_tasks and self._producer.has_transactions:
            raise MustAbort from None

        self._failed_tasks.append(task)
        self._changed_tasks.pop(task, None)
        self._outputs.pop(task, None)
        self._replays.started.pop(task, None)
        self._changelogs.discard(task.changelogs())

    async def _process_batch(self, feeder: TaskFeeder, ends_s: float) -> bool:
        """Process a batch of one task's records and fire its due timers. Return whether it did any work."""
        task = feeder.task
        if task.backfills:
            task.backfills.run(lambda: self._now_s() >= ends_s)
            feeder.has_backlog = True
            if self._collect_results(task, ()):
                self._changed_tasks[task] = None
            return True

        began_s = self._now_s()
        was_halted = task.pipeline.is_halted
        records: Sequence[RawRecord] = ()

        if not was_halted:
            cache_bytes = 0 if self._deferring_transactions else self._settings.statestore_cache_max_bytes
            task.cache.bytes_max = cache_bytes // len(self._feeders)
            records = self._replays.pop(task)
        elif any(task.runner.given_up(call.work) is not None for call in task.pipeline.calls()):
            self._has_failure = True
            self._discard(task)  # an operator has since skipped the work
            return False

        if records:
            self._progress.begin(task, records[0])
            feeder.uncommitted += len(records)
            task.process(records, self._now_ms())
            await finish_calls(task, self._supervision)
        else:
            records = await feeder.feed(
                self._is_at_end, self._now_ms(), ends_s, self._remaining_capacity(feeder)
            )

        if records:
            task.note_batch(records[0])
            self._reader.after_batch(task)
            if failed := self._retries.successes.keys():  # a lane can be ahead of the task's offset
                task.memo.passed |= failed & map(position_of, records)
            self._metrics.measure("process", self._now_s() - began_s, len(records))
        feeder.drop_warnings.log_if_due(began_s)

        has_changed_times = False
        if not feeder.unfetched_inputs:
            has_changed_times = task.advance(
                self._now_ms(),
                self.idle_checks.pop_result(task),
                is_stalled=self.idle_checks.is_stalled(task),
            )
        await finish_calls(task, self._supervision)
        await self._evict(task, task.cache.bytes_max)

        if not (self._collect_results(task, records) or has_changed_times or was_halted):
            return False
        self._changed_tasks[task] = None
        return True

    async def _evict(self, task: StreamTask, bytes_max: int) -> None:
        task.evict(bytes_max)
        await finish_calls(task, self._supervision)

    def _collect_results(self, task: StreamTask, records: Sequence[RawRecord]) -> bool:
        """Collect a task's results after it has processed `records`. Return whether it did any work."""
        outputs, changes = task.effects.take()
        if not (records or outputs or changes):
            return False

        self._metrics.count_batch(task, records, outputs, changes)
        self._changelogs.add(changes)
        self._outputs.setdefault(task, []).extend(outputs)
        return True

    async def _write_outputs(self) -> None:
        by_task = self._outputs
        self._outputs = {}
        self._writing_tasks.update(by_task)
        for outputs in by_task.values():
            await self._producer.enqueue_all(outputs)
