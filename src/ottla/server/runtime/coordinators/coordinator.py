"""Runs the coordinator for one partition of an internal topic, from election to resignation."""

import asyncio
import logging
from collections.abc import Iterator
from functools import partial
from typing import Any, Generic, TypeVar

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import LeaderEpoch, Ticket, epoch_of_restore
from ottla.server.core.log.files.disk_waits import DiskWait
from ottla.server.core.log.segments.read_plan import OffsetOutOfRange
from ottla.server.core.state_machine.decision import Command, Event
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.runtime.coordinators.coordinator_log import CoordinatorLog
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorMachine, CoordinatorType
from ottla.server.runtime.coordinators.loader import BAD_LOG, CoordinatorLoader
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.step_queue import StepQueue
from ottla.server.runtime.machine_runner import MachineRunner
from ottla.server.runtime.partitions.partition import Partition

State = TypeVar("State")
SoftState = TypeVar("SoftState")
Record = TypeVar("Record")
Response = TypeVar("Response")
_log = logging.getLogger("ottla.coordinators")


class _Leadership:
    """A coordinator's term, which lasts from loading its partition until unloading it.

    Each time the partition is loaded, the effects of all unfinished decisions are carried out again.
    """

    def __init__(
        self, partition: Partition, leader_epoch: LeaderEpoch, runner: MachineRunner[Any, Any, Any]
    ) -> None:
        self.partition = partition
        self.leader_epoch = leader_epoch
        self._runner = runner

    @property
    def is_over(self) -> bool:
        return self._runner.is_closed

    def post(self, event: Event[Any]) -> None:
        self._runner.post(event)


class Coordinator(Generic[State, SoftState, Record]):
    """Loads one partition of an internal topic, then passes commands to a `MachineRunner`."""

    def __init__(
        self,
        type_: CoordinatorType[Any, State, SoftState, Record],
        machine: CoordinatorMachine[State, SoftState, Record],
        partition: Partition,
        leader_epoch: LeaderEpoch,
        clock: Clock,
        deadlines: Deadlines,
        load_steps: StepQueue,
    ) -> None:
        """Start loading. Coordinators share `load_steps`, because a failover loads many at once."""
        self._load_steps = load_steps
        self._type = type_
        self._machine = machine
        self.partition = partition
        self.leader_epoch = leader_epoch
        self._clock = clock
        self._deadlines = deadlines

        self.runner: MachineRunner[State, SoftState, Record] | None = None
        """Runs the commands. None until the partition has been loaded."""
        self.error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        """The error that requests fail with while there is no runner."""
        self._loader: CoordinatorLoader[State] | None = None
        self._committed: tuple[State, SoftState] | None = None
        """The state for `read` to use when the log has been replayed but isn't fully committed yet."""
        self._is_closed = False
        self._load()

    def read(self, command: Command[Any, Response]) -> Deferred[Response]:
        """Run a read-only command on the committed state.

        A new leader normally waits until its whole log is committed, because its high watermark may be stale.
        If there are too few in-sync replicas, that wait could take hours, so some commands read the state as
        of the old high watermark instead.
        """
        if self.runner is not None:
            return self.runner.read(command)

        leader = self.partition.leader
        accepts = self._type.accepts_old_state
        is_stuck = leader is not None and not leader.has_enough_in_sync_replicas
        if self._committed is None or not (is_stuck and accepts is not None and accepts(command)):
            return settled_deferred(command.refused(ApiError(self.error)))

        ((_, response),) = self._machine.decide(
            *self._committed, command, Ticket(1), self._clock.now()
        ).responses
        return settled_deferred(response)

    def post(self, event: Event[Any]) -> None:
        """Process an event, or ignore it if the partition isn't loaded."""
        if self.runner is not None:
            self.runner.post(event)

    def use(self, machine: CoordinatorMachine[State, SoftState, Record]) -> None:
        """Switch to a machine that was built from newer cluster metadata."""
        self._machine = machine
        if self.runner is not None:
            self.runner.machine = machine

    def close(self) -> None:
        """Unload the partition, and reject any commands that are still pending."""
        self._is_closed = True
        self._unload()

    # --- loading --------------------------------------------------------------------------------

    def _load(self) -> None:
        """Start replaying the partition in a later event loop iteration."""
        _log.info(
            "Loading of metadata from %s with epoch %d.", self.partition.topic_partition, self.leader_epoch
        )
        self.error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        self._loader = CoordinatorLoader(self._machine, self.partition, self._type.load_buffer_size)
        self._load_steps.submit(partial(self._load_step, self._loader, self._loader.steps()))

    def _load_step(self, loader: CoordinatorLoader[State], steps: Iterator[DiskWait | None]) -> None:
        if loader is not self._loader:
            return  # the partition has since been unloaded
        if self.partition.leader is None:
            self.error = ErrorCode.NOT_COORDINATOR
            return

        try:
            wait = next(steps)
        except StopIteration:
            # A new leader may have uncommitted records, which clients must not see.
            self.partition.watch(self, self._on_commit)
            self._on_commit()
            if self.runner is None and self._type.accepts_old_state is not None:
                state = loader.committed_state
                self._committed = state, self._machine.start(state, self._clock.now()).soft
        except OffsetOutOfRange:
            # Records were deleted before we read them. Start over, because the deleted records may have
            # superseded others that were already replayed.
            self._load()
        except OSError as error:
            self.error = ErrorCode.NOT_COORDINATOR
            self.partition.disk_failed("reading records of", error)
        except BAD_LOG:
            self._loader = None
            self.error = ErrorCode.NOT_COORDINATOR
            _log.exception("Failed to load metadata from %s", self.partition.topic_partition)
        else:
            next_step = partial(self._load_step, loader, steps)
            if wait is None:
                self._load_steps.submit(next_step)
            else:
                wait.then(partial(self._load_steps.submit, next_step))

    def _on_commit(self) -> None:
        if self.runner is not None:
            self.runner.committed(self.partition.high_watermark)
        elif self._loader is not None and self.partition.high_watermark >= self._loader.end_offset:
            loaded = self._loader
            self._loader = None
            self._committed = None
            self._start(loaded)

    def _start(self, loaded: CoordinatorLoader[State]) -> None:
        if loaded.unknown_count:
            _log.warning(
                "Ignored %d records of unknown types in %s. They could be left over from an aborted upgrade.",
                loaded.unknown_count,
                self.partition.topic_partition,
            )

        started = self._machine.start(loaded.state, self._clock.now())
        if epoch_of_restore(loaded.last_write_epoch) < epoch_of_restore(self.leader_epoch):
            # These members belonged to the cluster as it was before the restore. Expire their sessions now,
            # so that new members don't have to wait for the old sessions to time out.
            for key, timer in started.timers.items():
                if timer is not None and self._type.ends_session(timer.event):
                    started.set_timer(key, 0, timer.event)

        runner = self.runner = MachineRunner(
            self._machine,
            CoordinatorLog(
                self._machine, self.partition, self._type.compression, self._clock, self._reload_soon
            ),
            state=loaded.state,
            soft=started.soft,
            timers=started.timers,
            clock=self._clock,
            deadlines=self._deadlines,
            commit_timeout_ms=self._type.commit_timeout_ms,
            log_line=logging.getLogger(self._type.logger).info,
            on_fault=self._on_fault,
            carry_out=lambda effect: self._carry_out(effect, runner),
        )

        for effect in started.effects:
            self._carry_out(effect, runner)
        _log.info(
            "Finished loading of metadata from %s with epoch %d: %d records.",
            self.partition.topic_partition,
            self.leader_epoch,
            loaded.record_count,
        )

    def _carry_out(self, effect: Any, runner: MachineRunner[State, SoftState, Record]) -> None:
        assert self._type.carry_out is not None, "a machine that produces effects must define carry_out"
        self._type.carry_out(effect, _Leadership(self.partition, self.leader_epoch, runner))

    def _unload(self) -> None:
        self._loader = self._committed = None
        self.partition.unwatch(self)
        runner = self.runner
        self.runner = None
        if runner is not None:
            runner.close(ErrorCode.NOT_COORDINATOR)

    def _reload_soon(self) -> None:
        """Reload the partition as soon as the current decisions have been appended."""
        loop = asyncio.get_running_loop()
        loop.call_soon(loop.call_soon, self._reload)

    def _reload(self) -> None:
        if not self._is_closed:
            self._unload()
            self._load()

    def _on_fault(self, command: object) -> None:
        """Reload the partition after a bug, because the in-memory state may be wrong."""
        _log.exception("A coordinator invariant was violated by %r", command)
        self._reload_soon()
