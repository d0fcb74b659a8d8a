"""Planted bugs in `streams`, the library for stateful applications."""

import asyncio
from collections.abc import Sequence
from itertools import count
from typing import Any

from ottla.client import Consumer, Producer
from ottla.client.consuming import group_offsets
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.producing.transaction_methods import TransactionMethods
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.invariants import Invariant
from ottla.sim.streams.process import SESSION_S, ProcessFault, SimProcess
from ottla.streams.group.member import StreamsMember
from ottla.streams.runtime import restoring
from ottla.streams.runtime.changelog_buffer import ChangelogBuffer
from ottla.streams.runtime.restoring import Restorer
from ottla.streams.runtime.runner import RawConsumer, Runner
from ottla.streams.runtime.task_executor import TaskExecutor
from ottla.streams.runtime.task_manager import TaskManager
from ottla.streams.settings import StreamsSettings
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead
from tests.sim.scenarios.worlds import STREAMS


def _slow_commits() -> Plant:
    """Harmless, but faults then often begin between the offsets of a transaction and its end."""
    commit = Producer.commit_transaction

    async def commit_later(self: Producer) -> None:
        await asyncio.sleep(1)
        await commit(self)

    return instead(TransactionMethods, "commit_transaction", commit_later)


def _long_freezes() -> Plant:
    """Harmless, but each fault of a process is then a freeze that lasts until its tasks have moved."""
    inject = SimProcess.inject
    return instead(SimProcess, "inject", lambda self, *_: inject(self, ProcessFault.FREEZE, 3 * SESSION_S))


def _frequent_aborts() -> Plant:
    """Harmless, but a process then often continues with its own state after an aborted transaction."""
    write, numbers = ChangelogBuffer.write, count(1)

    async def write_or_abort(self: ChangelogBuffer) -> None:
        await write(self)
        if next(numbers) % 20 == 0:
            raise ApiError(ErrorCode.TRANSACTION_ABORTABLE)

    return instead(ChangelogBuffer, "write", write_or_abort)


def _state_is_not_restored() -> Plant:
    return instead(Restorer, "_is_restored", lambda self, copy: True)


def _changes_of_state_are_not_written() -> Plant:
    async def write_nothing(self: ChangelogBuffer) -> None:
        self._changes.clear()

    return instead(ChangelogBuffer, "write", write_nothing)


def _unstable_offsets_are_used() -> Plant:
    def fetch_unstable(group: str, partitions: Sequence[TopicPartition], **_: Any) -> Any:
        return fetch_offsets(group, partitions)

    return all_of(
        instead(group_offsets, "fetch_offsets", fetch_unstable),
        _long_freezes(),
        _slow_commits(),
    )


def _tasks_continue_after_an_aborted_transaction() -> Plant:
    return all_of(instead(TaskManager, "restart", lambda self: None), _frequent_aborts())


def _state_is_stored_before_the_transaction_is_committed() -> Plant:
    process = TaskExecutor._process

    async def process_and_store(self: TaskExecutor, ends_s: float) -> None:
        await process(self, ends_s)
        for task in self._changed_tasks:
            task.state.commit({})

    return all_of(instead(TaskExecutor, "_process", process_and_store), _frequent_aborts())


def _offsets_are_not_committed() -> Plant:
    # Without its safeguard, the application would stop before it counts anything twice.
    no_stop = instead(restoring, "report_missing_offsets", lambda *_, **__: None)
    return all_of(instead(TaskExecutor, "_offsets_to_commit", lambda self: {}), no_stop)


def _former_members_can_commit() -> Plant:
    without_member = property(lambda self: ConsumerGroupMetadata(GROUP))
    return all_of(instead(StreamsMember, "identity", without_member), _long_freezes())


def _aborted_records_are_read() -> Plant:
    def create(self: Runner) -> RawConsumer:
        return Consumer((), **self._settings.client_settings, isolation_level="read_uncommitted")

    return instead(Runner, "_create_consumer", create)


def _the_changelog_gets_the_first_change_of_each_key() -> Plant:
    collect = ChangelogBuffer.add
    return instead(ChangelogBuffer, "add", lambda self, changes: collect(self, changes[::-1]))


def _results_are_written_without_transactions() -> Plant:
    return instead(StreamsSettings, "is_exactly_once", False)


BUGS = tuple(
    PlantedBug(plant.__name__.strip("_").replace("_", " "), [Invariant.EXACTLY_ONCE], plant, STREAMS)
    for plant in (
        _state_is_not_restored,
        _changes_of_state_are_not_written,
        _unstable_offsets_are_used,
        _tasks_continue_after_an_aborted_transaction,
        _state_is_stored_before_the_transaction_is_committed,
        _offsets_are_not_committed,
        _former_members_can_commit,
        _aborted_records_are_read,
        _the_changelog_gets_the_first_change_of_each_key,
        _results_are_written_without_transactions,
    )
)
