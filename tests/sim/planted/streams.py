"""Bugs in `streams`, the applications with state."""

import asyncio
from collections.abc import Sequence
from typing import Any

from ottla.client import Consumer, Producer
from ottla.client.consuming import group_offsets
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.producing.transaction_methods import TransactionMethods
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.invariants import Invariant
from ottla.sim.streams.process import SESSION_S, ProcessFault, SimProcess
from ottla.sim.worlds import STREAMS
from ottla.streams.group.member import StreamsMember
from ottla.streams.restoring import Restorer
from ottla.streams.runner import RawConsumer, Runner
from ottla.streams.settings import StreamsSettings
from ottla.streams.task_executor import TaskExecutor
from ottla.streams.task_manager import TaskManager
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead


def _slow_commits() -> Plant:
    """Harmless, but faults then often begin between the offsets of a transaction and its end."""
    commit = Producer.commit_transaction

    async def commit_later(self: Producer) -> None:
        await asyncio.sleep(1)
        await commit(self)

    return instead(TransactionMethods, "commit_transaction", commit_later)


def _state_is_not_restored() -> Plant:
    return instead(Restorer, "_is_restored", lambda self, copy: True)


def _changes_of_state_are_not_written() -> Plant:
    async def write_nothing(self: TaskExecutor) -> None:
        self._changes.clear()

    return instead(TaskExecutor, "_write_changes", write_nothing)


def _unstable_offsets_are_used() -> Plant:
    def fetch_unstable(group: str, partitions: Sequence[TopicPartition], **_: Any) -> Any:
        return fetch_offsets(group, partitions)

    def freeze_until_tasks_have_moved(self: SimProcess, *_: Any) -> Any:
        return inject(self, ProcessFault.FREEZE, 3 * SESSION_S)

    inject = SimProcess.inject
    return all_of(
        instead(group_offsets, "fetch_offsets", fetch_unstable),
        instead(SimProcess, "inject", freeze_until_tasks_have_moved),
        _slow_commits(),
    )


def _tasks_continue_after_an_aborted_transaction() -> Plant:
    return all_of(instead(TaskManager, "restart", lambda self: None), _slow_commits())


def _state_is_stored_before_the_transaction_is_committed() -> Plant:
    process = TaskExecutor._process

    async def process_and_store(self: TaskExecutor, ends_s: float) -> None:
        await process(self, ends_s)
        for task in self._changed_tasks:
            task.state.commit({})

    return instead(TaskExecutor, "_process", process_and_store)


def _offsets_are_not_committed() -> Plant:
    return instead(TaskExecutor, "_offsets_to_commit", lambda self: {})


def _former_members_can_commit() -> Plant:
    return instead(StreamsMember, "identity", property(lambda self: ConsumerGroupMetadata(GROUP)))


def _aborted_records_are_read() -> Plant:
    def create(self: Runner) -> RawConsumer:
        return Consumer((), **self._settings.client_settings, auto_offset_reset="earliest")

    return instead(Runner, "_create_consumer", create)


def _the_changelog_gets_the_first_change_of_each_key() -> Plant:
    collect = TaskExecutor._collect_changes
    return instead(TaskExecutor, "_collect_changes", lambda self, changes: collect(self, changes[::-1]))


def _results_are_written_without_transactions() -> Plant:
    return instead(StreamsSettings, "is_exactly_once", False)


BUGS = tuple(
    PlantedBug(plant.__name__.strip("_").replace("_", " "), [Invariant.EXACTLY_ONCE], seed, plant, STREAMS)
    for plant, seed in (
        (_state_is_not_restored, 2),
        (_changes_of_state_are_not_written, 1),
        (_unstable_offsets_are_used, 5),
        (_tasks_continue_after_an_aborted_transaction, 7),
        (_state_is_stored_before_the_transaction_is_committed, 5),
        (_offsets_are_not_committed, 1),
        (_former_members_can_commit, 6),
        (_aborted_records_are_read, 1),
        (_the_changelog_gets_the_first_change_of_each_key, 1),
        (_results_are_written_without_transactions, 1),
    )
)
