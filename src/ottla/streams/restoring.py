"""Restores state from changelogs: for tasks that start here, and for copies of tasks of other processes."""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from typing import Any, Final

from ottla.client.background import Background
from ottla.client.consumer import Consumer
from ottla.client.offsets import find_offsets
from ottla.link.admin.committed_offsets import fetch_offsets
from ottla.link.consumer.settings import EARLIEST, LATEST
from ottla.model.ids import TopicPartition
from ottla.streams.group.tasks import Progress, TaskId
from ottla.streams.offset_metadata import OffsetMetadata, decode_metadata
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.task_state import TaskState
from ottla.streams.stored_formats import check_formats
from ottla.streams.topology import Subtopology, Topology, TopologyError

_POLL_MS: Final = 20
_LIMITS_INTERVAL_S: Final = 1.0
_NO_OFFSETS: Final = (
    "Task %s has state, but no committed offsets. It processes all records of its inputs again, and adds "
    "them to this state. If the offsets of %s have expired, stop all its processes and run `reset`."
)
_log = logging.getLogger("ottla.streams")


class StateCopy:
    """The state of a task that does not run in this process, or that starts when its state is restored."""

    def __init__(self, topology: Topology, subtopology: Subtopology, id_: TaskId, state: TaskState) -> None:
        self.id, self.state, self.topology = id_, state, topology
        self.inputs = [TopicPartition(topology.topic(topic), id_.partition) for topic in subtopology.topics]
        self.stores: dict[TopicPartition, Any] = {
            TopicPartition(topology.changelog(name), id_.partition): topology.stores[name].create(
                state.storage(name), log_nothing
            )
            for name in subtopology.stores
        }
        """The stores by changelog partition."""
        self.committed: Mapping[TopicPartition, int] = {}
        """The committed offsets of the inputs, at which the task will continue."""
        self.metadata = OffsetMetadata()
        """The metadata that was committed with these offsets."""
        self.limits: dict[TopicPartition, int] = {}
        """Changelogs that are only read up to these offsets for now. Others are read to their end."""
        self.has_records = False
        """Whether a changelog that is not an input had records."""
        self.becomes_active = False
        """Whether the task starts in this process when its state is restored."""
        self.has_final_limits = False
        """Whether the task can start when all changelogs are read up to `limits`."""


class Restorer:
    """Keeps copies of state up to date while `run` is running."""

    def __init__(self, consumer: Consumer[bytes | None, bytes | None], group_id: str) -> None:
        """`consumer` reads committed records, and has no group."""
        self._consumer, self._group_id = consumer, group_id
        self.copies: dict[TaskId, StateCopy] = {}
        self._by_changelog: dict[TopicPartition, StateCopy] = {}
        """The copies whose changelogs are read now."""
        self.progress: Mapping[TaskId, Progress] = {}
        """How far each copy is restored, if known. Replaced as a whole, so that other threads can read it."""
        self._failure: Exception | None = None
        self._background = Background(self._on_error)
        self._changed = asyncio.Event()

    def add(self, copy: StateCopy, *, becomes_active: bool) -> None:
        """Read the changelogs of a copy. With `becomes_active`, `take_restored` returns it at the end."""
        is_known = self.copies.get(copy.id) is copy
        if is_known and copy.becomes_active == becomes_active:
            return
        self.copies[copy.id], copy.becomes_active, copy.has_final_limits = copy, becomes_active, False
        self._background.start(self._start_reading(copy, becomes_active=becomes_active))

    def remove(self, id_: TaskId) -> StateCopy:
        """Stop reading the changelogs of a task, and return its state."""
        copy = self.copies.pop(id_)
        self._by_changelog = {name: each for name, each in self._by_changelog.items() if each is not copy}
        self._consumer.assign(self._by_changelog)
        self._update_progress()
        return copy

    def take_restored(self) -> list[StateCopy]:
        """Remove and return the copies whose tasks can start."""
        complete = [
            copy for copy in self.copies.values() if copy.has_final_limits and self._is_restored(copy)
        ]
        for copy in complete:
            if copy.has_records and not copy.committed:
                _log.warning(_NO_OFFSETS, copy.id, self._group_id)
        return [self.remove(copy.id) for copy in complete]

    async def run(self) -> None:
        """Read changelogs until cancelled. Raises TopologyError, ApiError."""
        self._background.start(self._follow_committed_offsets())
        try:
            while True:
                if self._failure is not None:
                    raise self._failure
                self._changed.clear()
                if self._by_changelog:
                    await self._read()
                else:
                    await self._changed.wait()
        finally:
            await self._background.stop()

    # --- positions ---------------------------------------------------------------------------------

    async def _start_reading(self, copy: StateCopy, *, becomes_active: bool) -> None:
        """Find the offsets from which to read. For a task that starts here, also find the final limits.

        For such a task, first wait until all transactions of its previous owner have ended. Their changes
        are then below the end of the changelogs, even if the consumer can't read them yet.
        """
        cluster, changelogs = self._consumer.cluster, list(copy.stores)
        await self._update_limits([copy], require_stable=becomes_active)
        firsts = (await find_offsets(cluster, dict.fromkeys(changelogs, EARLIEST))).complete()
        ends = (await find_offsets(cluster, dict.fromkeys(changelogs, LATEST))).complete()
        if self.copies.get(copy.id) is not copy or copy.becomes_active != becomes_active:
            return  # the assignment has changed meanwhile
        new = [name for name in changelogs if name not in self._by_changelog]
        self._by_changelog |= dict.fromkeys(changelogs, copy)
        self._consumer.assign(self._by_changelog)
        for name in changelogs:
            end = min(ends[name].offset, copy.limits.get(name, ends[name].offset))
            known = copy.state.offsets.get(name, 0)
            copy.has_records |= known > 0 and name not in copy.inputs
            if becomes_active and known > end:
                raise TopologyError(
                    f"The state of task {copy.id} in state_dir has more records than {name}. Was this topic "
                    "deleted, or were offsets of the group changed? Delete state_dir to restore the state."
                )
            if name in new:
                self._consumer.seek(name, max(firsts[name].offset, known))
            if becomes_active:
                copy.limits[name] = end
        self._consumer.resume(changelogs)
        missing = (
            sum(copy.limits[name] - self._position(name) for name in changelogs) if becomes_active else 0
        )
        if missing > 0:
            _log.info("Task %s reads %d records of its changelogs", copy.id, missing)
        copy.has_final_limits = becomes_active
        self._changed.set()

    async def _follow_committed_offsets(self) -> None:
        """Update the limits of copies every second.

        The changelog of a table can be an input topic. Its copy must not contain records that the task has
        not processed yet, so it is only read up to the committed offset.
        """
        while True:
            await asyncio.sleep(_LIMITS_INTERVAL_S)
            await self._update_limits([copy for copy in self.copies.values() if not copy.becomes_active])
            self._consumer.resume(self._consumer.paused())

    async def _update_limits(self, copies: Sequence[StateCopy], *, require_stable: bool = False) -> None:
        inputs = [name for copy in copies for name in copy.inputs if copy.stores or require_stable]
        if not inputs:
            return
        call = fetch_offsets(self._group_id, inputs, require_stable=require_stable)
        found = await self._consumer.cluster.call(call)
        committed = {name: each.offset for name, each in found.items()}
        for copy in copies:
            if copy.has_final_limits:
                continue
            copy.committed = {name: committed[name] for name in copy.inputs if name in committed}
            copy.metadata = decode_metadata(found[name].metadata for name in copy.committed)
            # Processes with other steps may have committed since this one has started.
            check_formats(copy.topology, copy.metadata.formats)
            copy.limits = {name: committed.get(name, 0) for name in copy.inputs if name in copy.stores}

    def _update_progress(self) -> None:
        progress = {}
        for copy in dict.fromkeys(self._by_changelog.values()):
            ends = [self._end(copy, name) for name in copy.stores]
            if None not in ends:
                restored = sum(copy.state.offsets.get(name, 0) for name in copy.stores)
                progress[copy.id] = Progress(restored, sum(filter(None, ends)))
        self.progress = progress

    def _end(self, copy: StateCopy, changelog: TopicPartition) -> int | None:
        """Return the offset up to which a changelog can be read now, or None if unknown."""
        lag = self._consumer.current_lag(changelog)
        return copy.limits.get(changelog, None if lag is None else self._position(changelog) + lag)

    def _position(self, changelog: TopicPartition) -> int:
        """Return the next offset to read. It is also after the control records at the end of transactions."""
        return self._consumer.position(changelog) or 0

    def _is_restored(self, copy: StateCopy) -> bool:
        """Return whether all records were applied. The position of the consumer can be ahead of them."""
        return all(copy.state.offsets.get(name, 0) >= copy.limits[name] for name in copy.stores)

    # --- records -----------------------------------------------------------------------------------

    async def _read(self) -> None:
        ahead = set[TopicPartition]()
        for record in await self._consumer.poll(timeout_ms=_POLL_MS):
            name = TopicPartition(record.topic, record.partition)
            copy = self._by_changelog.get(name)
            if copy is None or name in ahead:
                continue
            if record.offset >= copy.limits.get(name, record.offset + 1):
                ahead.add(name)
                self._consumer.pause([name])
                self._consumer.seek(name, record.offset)
            elif record.key is not None:
                copy.stores[name].restore(record.key, record.value, record.timestamp)
                copy.has_records = copy.has_records or name not in copy.inputs
        for copy in dict.fromkeys(self._by_changelog.values()):
            offsets = {name: self._position(name) for name in copy.stores}
            copy.state.commit(
                {name: offset for name, offset in offsets.items() if copy.state.offsets.get(name) != offset}
            )
        self._update_progress()

    def _on_error(self, error: Exception) -> None:
        self._failure = error
        self._changed.set()
