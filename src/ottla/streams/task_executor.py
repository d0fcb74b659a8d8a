"""Processes records in transactions: results, state and offsets are committed together."""

import asyncio
import logging
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import asynccontextmanager
from itertools import groupby
from operator import itemgetter
from typing import Final

from ottla.client.consumer import Consumer
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets
from ottla.client.core.call import raise_error
from ottla.client.ports import current_ports
from ottla.client.producer import Producer
from ottla.client.producing.deliveries import RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.streams.async_calls import finish_calls
from ottla.streams.group.membership import Membership
from ottla.streams.metrics import StreamsMetrics
from ottla.streams.results import Change
from ottla.streams.settings import StreamsSettings
from ottla.streams.state.segments import TIME_MAX
from ottla.streams.task import Task
from ottla.streams.waiting_records import WaitingRecords, partition_of

_WAITING_POLL_MS: Final = 10
"""How long to poll while records wait for older ones of other partitions."""
_WAITING_RECORDS_MAX: Final = 20_000
"""Per partition. A lower limit would be slow, because a pause discards the rest of a fetch."""
_log = logging.getLogger("ottla.streams")


class TaskExecutor:
    """Passes records to the tasks of this process, and writes their results."""

    def __init__(
        self,
        consumer: Consumer[bytes | None, bytes | None],
        producer: Producer,
        settings: StreamsSettings,
        metrics: StreamsMetrics,
    ) -> None:
        self._consumer, self._producer = consumer, producer
        self._interval_s, self._wall_s = settings.commit_interval_ms / 1000, current_ports().wall_s
        self._metrics, self._now_s = metrics, asyncio.get_running_loop().time
        self._waiting: dict[Task, WaitingRecords] = {}
        self._by_input: Mapping[TopicPartition, WaitingRecords] = {}
        self._changed_tasks: dict[Task, None] = {}
        """The tasks that had records or results in this transaction."""
        self._changes: defaultdict[TopicPartition, dict[bytes | int, Change]] = defaultdict(dict)
        """By changelog: the last change of each key in this transaction, or all for a versioned store."""
        self._versioned_changelogs: set[TopicPartition] = set()
        self._changelog_ends: dict[TopicPartition, int] = {}
        self._changelog_failure: ApiError | None = None
        self._is_in_transaction = False

    def set_tasks(self, tasks: Iterable[Task]) -> None:
        self._waiting = {
            task: self._waiting.get(task) or WaitingRecords(task.inputs(), task.timestamp_of)
            for task in tasks
        }
        self._by_input = {
            partition: waiting for task, waiting in self._waiting.items() for partition in task.inputs()
        }
        self._versioned_changelogs = {
            topic_partition for task in self._waiting for topic_partition in task.versioned_changelogs()
        }
        self._metrics.set_tasks(self._waiting)

    async def poll(self, timeout_ms: int) -> bool:
        """Wait for records or a timer, at most `timeout_ms`. Returns whether `run_transaction` has work."""
        if any(self._waiting.values()):
            timeout_ms = min(timeout_ms, _WAITING_POLL_MS)
        began_s = self._now_s()
        records = await self._consumer.poll(timeout_ms=min(timeout_ms, self._next_timer_ms()))
        self._metrics.measure("poll", self._now_s() - began_s)
        for name, new in groupby(records, partition_of):
            partition = TopicPartition(*name)
            self._by_input[partition].add(partition, new)
        return self.has_work

    @property
    def has_work(self) -> bool:
        """Whether records wait, a timer is due, or results are not committed yet."""
        return self._is_in_transaction or any(self._waiting.values()) or self._next_timer_ms() == 0

    def _next_timer_ms(self) -> int:
        """Return how long to wait for the next timer, or a long time."""
        next_ms = min((task.timers["wall"].next_ms for task in self._waiting), default=TIME_MAX)
        return max(0, next_ms - int(self._wall_s() * 1000))

    async def run_transaction(self, membership: Membership, is_paused: Callable[[], bool]) -> None:
        """Process all records that wait or arrive during the commit interval, in one transaction."""
        ends_s = self._now_s() + self._interval_s
        self._is_in_transaction = True
        async with self._committing(membership):
            await self._process()
            while (left_ms := int((ends_s - self._now_s()) * 1000)) > 0:
                await self.poll(left_ms)
                if is_paused():
                    break
                await self._process()
            began_s = self._now_s()
            if not self._producer.has_transactions:
                # Otherwise, the state could be restored with the effects of results that were not written.
                await self._producer.flush()
            await self._write_changes()
        # If the process ends here, the next start restores the missing changes from the changelogs.
        for task in self._changed_tasks:
            ends = self._changelog_ends | task.offsets
            task.state.commit(
                {partition: ends[partition] for partition in task.changelogs() if partition in ends}
            )
        self._metrics.measure("commit", self._now_s() - began_s)
        self._changed_tasks.clear()
        self._changelog_ends.clear()
        self._is_in_transaction = False

    @asynccontextmanager
    async def _committing(self, membership: Membership) -> AsyncIterator[None]:
        """Commit results, changes of stores and offsets in one transaction.

        With `at_least_once`, there is no transaction, and the offsets are committed last.
        """
        if self._producer.has_transactions:
            async with self._producer.transaction():
                yield
                if offsets := self._offsets_to_commit():
                    await self._producer.send_offsets(membership.identity, offsets)
            return
        yield
        await self._producer.flush()
        if self._changelog_failure is not None:
            raise self._changelog_failure
        if offsets := self._offsets_to_commit():
            group_id, generation, member_id, instance_id = membership.identity
            call = commit_offsets(
                group_id, offsets, generation=generation, member_id=member_id, instance_id=instance_id
            )
            for code in (await self._consumer.cluster.call(call)).values():
                raise_error(code)

    def _offsets_to_commit(self) -> dict[TopicPartition, CommittedOffset]:
        """Return the offsets of all inputs of each changed task, so that they all get its latest metadata.

        A task commits an offset even if only its timers had results. This lets the coordinator refuse the
        transaction of a process that has lost the task.
        """
        return {
            partition: CommittedOffset(offset, metadata=task.offset_metadata())
            for task in self._changed_tasks
            for partition, offset in (task.offsets or {task.inputs()[0]: 0}).items()
        }

    async def _process(self) -> None:
        """Process the records that can be processed now, and call the timers that are due."""
        for task, waiting in self._waiting.items():
            records, offsets = waiting.take_ready(self._is_at_end)
            began_s, dropped = self._now_s(), task.dropped_records
            task.process(records, int(self._wall_s() * 1000))
            if records:
                self._metrics.measure("process", self._now_s() - began_s, len(records))
            _warn_of_drops(task, dropped)
            has_closed_windows = task.advance(int(self._wall_s() * 1000))
            await finish_calls(task)
            task.offsets |= offsets  # after the calls, because queries wait for these offsets
            outputs, changes = task.take_results()
            if records or outputs or changes or has_closed_windows:
                self._changed_tasks[task] = None
                self._metrics.count_batch(task, records, outputs, changes)
                self._collect_changes(changes)
                await self._producer.enqueue_all(outputs)
        self._limit_waiting_records()

    def _limit_waiting_records(self) -> None:
        """Pause partitions that are far ahead of the other inputs of their task, until these catch up."""
        paused = self._consumer.paused()
        for partition, waiting in self._by_input.items():
            count = waiting.count(partition)
            if count > _WAITING_RECORDS_MAX and partition not in paused:
                self._consumer.pause([partition])
            elif count < _WAITING_RECORDS_MAX // 2 and partition in paused:
                self._consumer.resume([partition])

    def _is_at_end(self, partition: TopicPartition) -> bool:
        return self._consumer.current_lag(partition) == 0

    def _collect_changes(self, changes: list[Change]) -> None:
        for changelog, consecutive in groupby(changes, itemgetter(0)):
            collected, is_versioned = self._changes[changelog], changelog in self._versioned_changelogs
            for change in consecutive:
                collected[len(collected) if is_versioned else change[1]] = change

    async def _write_changes(self) -> None:
        """Write the changes of stores that this transaction has collected."""
        for (topic, partition), changes in self._changes.items():
            *others, (_, last_key, last_value, last_ms) = changes.values()
            await self._producer.enqueue_all((topic, partition, *change[1:], ()) for change in others)
            await self._producer.enqueue(
                topic,
                last_value,
                key=last_key,
                partition=partition,
                timestamp_ms=last_ms,
                on_delivery=self._on_delivery,
            )
        self._changes.clear()

    def _on_delivery(self, result: RecordMetadata | ApiError) -> None:
        """Remember the end offset of a changelog, or the delivery error, which `flush` does not raise."""
        if isinstance(result, ApiError):
            self._changelog_failure = result
        elif result.offset >= 0:
            self._changelog_ends[TopicPartition(result.topic, result.partition)] = result.offset + 1


def _warn_of_drops(task: Task, before: int) -> None:
    """Log when the number of dropped records reaches 1, 10, 100 and so on. `before` is the last number."""
    if task.dropped_records >= (10 ** len(str(before)) if before else 1):
        _log.warning(
            "Records that task %s has dropped: %d. They were too late for their window, lacked a key or "
            "value, or failed.",
            task.id,
            task.dropped_records,
        )
