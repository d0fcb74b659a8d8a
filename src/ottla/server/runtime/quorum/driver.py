"""Feeds events to the Raft core, and applies its effects in order."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, Protocol, assert_never

from ottla.ottla_command import with_runnable_commands
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.message import Message
from ottla.server.core.log.files.disk_waits import DiskSteps
from ottla.server.core.raft.batches import PreparedBatch
from ottla.server.core.raft.core import RaftCore
from ottla.server.core.raft.effects import (
    Accepted,
    Append,
    BatchesRejected,
    BecameLeader,
    CompleteSnapshot,
    DeleteBefore,
    DiscardSnapshot,
    Effect,
    HighWatermarkAdvanced,
    LeaderChanged,
    LoadSnapshot,
    LogMessage,
    LostLeadership,
    PersistCatchingUp,
    PersistQuorumState,
    ProposalRefused,
    Respond,
    RespondFromLog,
    RespondFromSnapshot,
    RestartLogAt,
    Send,
    ShutdownCompleted,
    SyncLog,
    TruncateTo,
    WriteSnapshotChunk,
)
from ottla.server.core.raft.events import Event, Fsynced, Proposed, RequestReceived, Ticked
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.quorum.metadata_log import MetadataLog
from ottla.server.runtime.quorum.quorum_counts import QuorumCounts


class QuorumListener(Protocol):
    """Receives notifications when the committed log or the leader changes."""

    def committed(self, end: int) -> DiskSteps[None]: ...

    def load_snapshot(self, snapshot: EpochAndOffset) -> DiskSteps[None]: ...

    def on_became_leader(self, epoch: int) -> DiskSteps[None]: ...

    def on_lost_leadership(self, epoch: int) -> None: ...

    def on_leader_changed(self, change: LeaderChanged) -> None: ...

    def log_message(self, text: str, *, is_error: bool) -> None: ...

    def on_batches_rejected(self, reason: str) -> None: ...


class QuorumDriver:
    """Runs the Raft core. Events caused by an effect are queued until the current step ends.

    While an effect is waiting for the disk, later effects and events wait too, without blocking the event
    loop. This guarantees, for example, that a vote is on disk before its response is sent.
    """

    def __init__(
        self,
        core: RaftCore,
        log: MetadataLog,
        send: Callable[[Send], None],
        clock: Clock,
        deadlines: Deadlines,
        on_failure: Callable[[Exception], None],
    ) -> None:
        self.core = core
        self.log = log
        self._send = send
        self._clock = clock
        self._deadlines = deadlines
        self._on_failure = on_failure
        self.listener: QuorumListener | None = None

        self.counts = QuorumCounts()
        self._events: list[Event] = []
        self._effects: deque[Effect] = deque()
        self._actions: list[Callable[[], DiskSteps[None]]] = []
        self._paused: DiskSteps[None] | None = None
        self._stepping = False
        self._last_ticket = 0
        self._pending_responses: dict[Ticket, Deferred[Message]] = {}
        self._deadline: Deadline | None = None
        self._leaving: Deferred[bool] = Deferred()

    def step(self, event: Event) -> None:
        """Pass an event to the core and apply the effects."""
        self._events.append(event)
        self._run()

    @property
    def is_waiting(self) -> bool:
        """Whether an effect is waiting for the disk, in which case the core is ahead of the files."""
        return self._paused is not None

    def continue_soon(self, action: Callable[[], DiskSteps[None]]) -> None:
        """Run `action` in a later event loop iteration, between two of the core's steps."""
        asyncio.get_running_loop().call_soon(self._continue, action)

    def _continue(self, action: Callable[[], DiskSteps[None]]) -> None:
        self._actions.append(action)
        self._run()

    def _run(self) -> None:
        if not self.is_waiting:
            self._resume()

    def _resume(self) -> None:
        if self._stepping:
            return

        self._stepping = True
        steps = self._paused or self._steps()
        self._paused = None
        try:
            wait = next(steps, None)
        except Exception as error:  # noqa: BLE001  # an effect may have been partly applied
            # The node must stop, because later effects could depend on the one that failed.
            self._on_failure(error)
            return

        self._stepping = False
        if wait is None:
            self._set_deadline()
        else:
            self._paused = steps
            wait.then(self._resume)

    def _steps(self) -> DiskSteps[None]:
        while self._effects or self._actions or self._events:
            if self._effects:
                yield from self._carry_out(self._effects.popleft())
            elif self._actions:
                yield from self._actions.pop(0)()
            else:
                self._effects += self.core.step(self._events.pop(0), self._clock.now())

    def handle_request(self, request: Message, version: int, listener: str) -> Deferred[Any]:
        """Handle a request from a peer or a client."""
        ticket = self._ticket()
        deferred: Deferred[Message] = Deferred()
        self._pending_responses[ticket] = deferred
        self.step(RequestReceived(ticket, listener.upper(), version, request))
        return deferred

    def propose(self, epoch: int, batches: tuple[PreparedBatch, ...]) -> Accepted | ProposalRefused:
        """Append as the leader of `epoch`, and return the offsets of the still uncommitted records.

        Must not be called during a step.
        """
        assert not self._stepping, "the core runs one step at a time"

        ticket = self._ticket()
        refused = ProposalRefused(ticket, ErrorCode.NOT_CONTROLLER)
        try:
            # The caller needs the offsets now, even if earlier effects are still waiting for the disk.
            effects = list(self.core.step(Proposed(ticket, epoch, batches), self._clock.now()))
        except Exception as error:  # noqa: BLE001  # the core's state may be inconsistent
            self._on_failure(error)
            return refused

        self._effects += effects
        self._run()
        return next((effect for effect in effects if isinstance(effect, Accepted | ProposalRefused)), refused)

    def wait_until_left(self) -> Deferred[bool]:
        """Return a result that settles once the core has left the quorum after ShutdownRequested."""
        return self._leaving

    def drop(self) -> None:
        """Stop without cleaning up."""
        self.close()
        self._stepping = True

    def close(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()

    def _ticket(self) -> Ticket:
        self._last_ticket += 1
        return Ticket(self._last_ticket)

    def _set_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None
        at_ms = self.core.next_deadline()
        if at_ms is not None:
            self._deadline = self._deadlines.at(at_ms, lambda: self.step(Ticked()))

    def _carry_out(self, effect: Effect) -> DiskSteps[None]:  # noqa: C901  # one case per effect
        log = self.log
        listener = self.listener
        assert listener is not None, "the listener is set before the first step"

        match effect:
            case PersistQuorumState(content):
                yield from log.write_quorum_state(content)
            case PersistCatchingUp(is_catching_up):
                yield from log.write_catching_up(is_catching_up=is_catching_up)
            case Append():
                self._append(effect)
            case SyncLog():
                log.sync_later(self._synced)
            case TruncateTo(offset):
                yield from log.truncate_to(offset)
            case Accepted() | ProposalRefused():
                pass  # already returned by `propose`
            case HighWatermarkAdvanced(offset):
                self.counts.count_commit(offset, self._clock.mono_ms())
                yield from listener.committed(offset)
            case LoadSnapshot(snapshot):
                yield from listener.load_snapshot(snapshot)
            case LeaderChanged():
                listener.on_leader_changed(effect)
            case BecameLeader(epoch):
                yield from listener.on_became_leader(epoch)
            case LostLeadership(epoch):
                self.counts.forget_uncommitted()
                listener.on_lost_leadership(epoch)
            case Send():
                self._send(effect)
            case Respond(ticket, response):
                self._pending_responses.pop(ticket).settle(response)
            case RespondFromLog():
                yield from self._respond_from_log(effect)
            case RespondFromSnapshot():
                yield from self._respond_from_snapshot(effect)
            case WriteSnapshotChunk(snapshot, position, data):
                log.snapshots.write_chunk(snapshot, position, data)
            case CompleteSnapshot(snapshot):
                yield from log.snapshots.complete(snapshot)
            case DiscardSnapshot(snapshot):
                yield from log.snapshots.discard(snapshot)
            case RestartLogAt(snapshot, older):
                yield from log.restart_at(snapshot, older)
            case DeleteBefore(snapshot, older):
                log.delete_before(snapshot, older)
            case LogMessage(text, is_error):
                listener.log_message(with_runnable_commands(text), is_error=is_error)
            case BatchesRejected(reason):
                listener.on_batches_rejected(reason)
            case ShutdownCompleted(in_order):
                self._leaving.settle(in_order)
            case _:
                assert_never(effect)

    def _append(self, effect: Append) -> None:
        self.log.append(effect.data, effect.epoch)
        records = effect.end_offset - effect.base_offset
        is_leader = self.core.leader_id == self.core.replica.node_id
        self.counts.count_append(records, effect.end_offset, self._clock.mono_ms(), is_leader=is_leader)

    def _synced(self, error: OSError | None) -> None:
        if error is not None:
            self._on_failure(error)
        else:
            self.step(Fsynced())

    def _respond_from_log(self, effect: RespondFromLog) -> DiskSteps[None]:
        response: Any = effect.response
        response.responses[0].partitions[0].records = yield from self.log.read_cached(
            effect.offset, effect.end_offset, effect.max_bytes
        )
        self._pending_responses.pop(effect.ticket).settle(response)

    def _respond_from_snapshot(self, effect: RespondFromSnapshot) -> DiskSteps[None]:
        response: Any = effect.response
        response.topics[0].partitions[0].unaligned_records = yield from self.log.snapshots.read_chunk(
            effect.snapshot, effect.position, effect.max_bytes
        )
        self._pending_responses.pop(effect.ticket).settle(response)
