"""Runs the controller's state machine for as long as this node leads the metadata log."""

import logging
from collections.abc import Callable, Sequence
from typing import TypeVar

from ottla.host.ports import Entropy
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.machine import ControllerMachine, RefusalLine
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.settings import ControllerConfig
from ottla.server.core.controller.state import ControllerState
from ottla.server.core.metadata.loader import LoadedMetadata
from ottla.server.core.metadata.partitions import is_unclean_election
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.raft.batches import data_batch
from ottla.server.core.raft.effects import ProposalRefused
from ottla.server.core.state_machine.decision import Command, Event
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.runtime.limited_log import LimitedLog
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.machine_runner import MachineRunner
from ottla.server.runtime.quorum.driver import QuorumDriver

Response = TypeVar("Response")
_log = logging.getLogger("kafka.controller.QuorumController")
_REFUSAL_CHARACTERS_MAX = 1_000


class _EpochLog:
    """Writes to the metadata log as the leader of one particular epoch."""

    def __init__(
        self,
        driver: QuorumDriver,
        epoch: int,
        clock: Clock,
        on_append: Callable[[Sequence[MetadataRecord]], None],
    ) -> None:
        self._driver = driver
        self._epoch = epoch
        self._clock = clock
        self._on_append = on_append

    @property
    def committed_end(self) -> int:
        return self._driver.core.high_watermark or 0

    def fits(self, records: Sequence[MetadataRecord]) -> bool:
        """Check that all records can be encoded, and return True.

        Their size isn't checked here. Raises StringTooLong.
        """
        for record in records:
            encode_metadata_record(record.message, record.version)
        return True

    def append(self, records: Sequence[MetadataRecord]) -> int:
        values = [encode_metadata_record(record.message, record.version) for record in records]
        placed = self._driver.propose(self._epoch, (data_batch(values, self._clock.now().wall_ms),))
        if isinstance(placed, ProposalRefused):
            raise ApiError(ErrorCode.NOT_CONTROLLER)
        self._on_append(records)
        return placed.end_offset


class ActiveController:
    """Runs commands while this node leads the metadata log, and rejects them otherwise."""

    def __init__(
        self,
        config: ControllerConfig,
        entropy: Entropy,
        clock: Clock,
        deadlines: Deadlines,
        bootstrap: Sequence[MetadataRecord],
    ) -> None:
        self.config = config
        self._entropy = entropy
        self._clock = clock
        self._deadlines = deadlines
        self._bootstrap = bootstrap
        self._runner: MachineRunner[ControllerState, SoftState, MetadataRecord] | None = None
        self._claimed_epoch: int | None = None
        self.unclean_elections = 0
        self._refusals = LimitedLog(_log, "%s more events failed", lines_max=200, period_ms=60_000)

    @property
    def is_active(self) -> bool:
        return self._runner is not None

    def submit(self, command: Command[ControllerContext, Response]) -> Deferred[Response]:
        """Run `command`, or reject it with NOT_CONTROLLER if this node isn't the leader."""
        if self._runner is not None:
            return self._runner.submit(command)
        return settled_deferred(command.refused(ApiError(ErrorCode.NOT_CONTROLLER)))

    def post(self, event: Event[ControllerContext]) -> None:
        """Process an event, or ignore it if this node isn't the leader."""
        if self._runner is not None:
            self._runner.post(event)

    def activate(self, driver: QuorumDriver, epoch: int, loaded: LoadedMetadata) -> None:
        """Become the active controller for `epoch`. `loaded` is the state at the end of the log."""
        end = driver.core.log_end_offset
        self._log_line(f"Becoming the active controller at epoch {epoch}, next write offset {end}.")

        self._claimed_epoch = epoch
        self._runner = MachineRunner(
            ControllerMachine(self._entropy, self.config),
            _EpochLog(driver, epoch, self._clock, self._count_unclean_elections),
            state=ControllerState.of(loaded, end),
            soft=SoftState(),
            timers={},
            clock=self._clock,
            deadlines=self._deadlines,
            log_line=self._log_line,
        )
        self._runner.post(Activate(self._bootstrap))

    def on_leader_changed(self, epoch: int, leader_id: int | None, last_stable_offset: int) -> None:
        """Log the new leader if it is another node. Everything up to `last_stable_offset` is committed."""
        if leader_id == self.config.node_id:
            return

        leader = "(none)" if leader_id is None else leader_id
        claimed = self._claimed_epoch
        self._claimed_epoch = None
        if claimed is None:
            self._log_line(f"In the new epoch {epoch}, the leader is {leader}.")
        else:
            self._log_line(
                "Renouncing the leadership due to a metadata log event. We were the leader at epoch "
                f"{claimed}, but in the new epoch {epoch}, the leader is {leader}. Reverting to last stable "
                f"offset {last_stable_offset}."
            )

    def committed(self, end: int) -> None:
        if self._runner is not None:
            self._runner.committed(end)

    def deactivate(self) -> None:
        runner = self._runner
        self._runner = None
        if runner is not None:
            runner.close(ErrorCode.NOT_CONTROLLER)

    def _count_unclean_elections(self, records: Sequence[MetadataRecord]) -> None:
        self.unclean_elections += sum(is_unclean_election(record.message) for record in records)

    def _log_line(self, line: str) -> None:
        if isinstance(line, RefusalLine):
            if not self._refusals.admits(self._clock.mono_ms()):
                return
            line = line[:_REFUSAL_CHARACTERS_MAX]
        _log.info("[QuorumController id=%d] %s", self.config.node_id, line)
