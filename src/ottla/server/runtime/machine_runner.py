"""Runs a replicated state machine, which is either a coordinator or the controller.

The runner appends the records that each decision produces, and sends the responses once those records are
committed.

Decisions made in the same event loop iteration are appended together. The state is updated immediately, so
that the next command sees the change. If the append fails, the previous state is restored and every command
in the batch is rejected. A decision that produces no records, like most heartbeats, completes immediately
unless an earlier decision is waiting to be appended.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Hashable, Mapping, Sequence
from functools import partial
from typing import Any, Final, Generic, Protocol, TypeVar

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.primitives import StringTooLong
from ottla.server.core.state_machine.decision import NO_TICKET, Command, Context, Event, Timer
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines

State = TypeVar("State")
SoftState = TypeVar("SoftState")
Record = TypeVar("Record")
Written = TypeVar("Written", contravariant=True)
Response = TypeVar("Response")


class Machine(Protocol[State, SoftState, Record]):
    """The pure core of a coordinator or the controller."""

    def decide(
        self, state: State, soft: SoftState, command: Any, ticket: Ticket, now: Now
    ) -> Context[Record, SoftState]:
        """Run `command`, and return a context that holds its results."""

    def apply_all(self, state: State, records: Sequence[Record]) -> State:
        """Apply records that directly follow the last one applied."""

    def forget(self, soft: SoftState, tickets: frozenset[Ticket]) -> SoftState:
        """Return `soft` with the rejected commands in `tickets` removed."""


_COMMIT_CHECK_MS: Final = 10
_RETRY_MS: Final = 500
"""How long to wait before retrying an event whose records couldn't be appended."""


class MachineLog(Protocol[Written]):
    """The log that a state machine writes its records to."""

    def fits(self, records: Sequence[Written]) -> bool:
        """Return whether every record is small enough to fit in a batch. Raises StringTooLong."""

    def append(self, records: Sequence[Written]) -> int:
        """Append the records atomically, and return the offset after the last one.

        Raises ApiError with the error that clients should see.
        """

    @property
    def committed_end(self) -> int:
        """The offset below which every record is committed."""


class MachineRunner(Generic[State, SoftState, Record]):
    """Runs one state machine on top of its log, from when it is loaded until it is unloaded."""

    def __init__(
        self,
        machine: Machine[State, SoftState, Record],
        log: MachineLog[Record],
        *,
        state: State,
        soft: SoftState,
        timers: Mapping[Hashable, Timer | None],
        clock: Clock,
        deadlines: Deadlines,
        commit_timeout_ms: int | None = None,
        log_line: Callable[[str], None] = lambda line: None,
        on_fault: Callable[[Any], None] | None = None,
        carry_out: Callable[[Any], None] = lambda effect: None,
    ) -> None:
        """Create a runner that starts from the loaded `state`.

        Args:
            commit_timeout_ms: Commands fail if their records aren't committed within this time.
            log_line: Writes a line to the node's log.
            on_fault: Called with any command that fails an assertion, which is then rejected. Without this
                callback, the AssertionError propagates.
            carry_out: Sends an effect to other nodes.
        """
        self.machine = machine
        """The pure core. The runner's owner may swap in a machine with different settings."""
        self._log = log
        self._log_line = log_line
        self._on_fault = on_fault
        self._carry_out = carry_out
        self._commit_timeout_ms = commit_timeout_ms

        self.state = state
        self.soft = soft
        self._clock = clock
        self._deadlines = deadlines

        self._timers: dict[Hashable, tuple[Timer, Deadline, int]] = {}
        """The active timers, by key.

        Each timer is stored with the log end offset as it was before the append that set the timer.
        """
        self._last_ticket = 0
        self._pending: dict[Ticket, _Request] = {}
        self._uncommitted: deque[tuple[int, list[_Response], Sequence[Any], Deadline | None]] = deque()
        """Responses and effects that are waiting for an offset to be committed, along with their timeout."""
        self._batch: _Batch[State, SoftState, Record] | None = None
        self._earlier: deque[tuple[int, State, SoftState]] = deque()
        """The end offset of each uncommitted append, along with the state before that append."""
        self._end = self._committed_end = log.committed_end
        self._closed = False
        self._set_timers(timers)

    @property
    def is_closed(self) -> bool:
        return self._closed

    def submit_unbatched(self, command: Command[Any, Response]) -> Deferred[Response]:
        """Like `submit`, but append separately so that a failure doesn't affect other commands."""
        self._append()
        deferred = self.submit(command)
        self._append()
        return deferred

    def submit(self, command: Command[Any, Response]) -> Deferred[Response]:
        """Run `command`, and respond once its records and all earlier ones are committed."""
        assert not self._closed, "an unloaded runner doesn't accept commands"
        self._last_ticket += 1
        ticket = Ticket(self._last_ticket)
        deferred: Deferred[Response] = Deferred()

        self._pending[ticket] = (deferred, command)
        batch = self._decide(command, ticket)
        if batch is not None:
            batch.tickets.append(ticket)
        return deferred

    def read(self, command: Command[Any, Response]) -> Deferred[Response]:
        """Run a read-only command on the committed state, without waiting for replicas."""
        state, soft = self.committed_states()
        self._last_ticket += 1

        decision = self.machine.decide(state, soft, command, Ticket(self._last_ticket), self._clock.now())
        assert not decision.records, "a read-only command must not write records"
        ((_, response),) = decision.responses
        return settled_deferred(response)

    def committed_states(self) -> tuple[State, SoftState]:
        """Return the durable and soft state as they were before the first uncommitted decision."""
        if self._earlier:
            return self._earlier[0][1:]
        if self._batch is not None:
            return self._batch.state_before, self._batch.soft_before
        return self.state, self.soft

    def post(self, event: Event[Any]) -> None:
        """Process `event`, and retry later if the append fails. Does nothing if the runner is closed."""
        if self._closed:
            return
        batch = self._decide(event, NO_TICKET)
        if batch is not None:
            batch.events[object()] = event

    def committed(self, end: int) -> None:
        """Send the responses and effects that were waiting for the records below `end` to commit."""
        self._committed_end = max(self._committed_end, end)
        while self._earlier and self._earlier[0][0] <= end:
            self._earlier.popleft()

        while self._uncommitted and self._uncommitted[0][0] <= end:
            _, responses, effects, timeout = self._uncommitted.popleft()
            if timeout is not None:
                timeout.cancel()
            self._send(_pop_all(responses), effects)

    def close(self, error: ErrorCode) -> None:
        """Unload the machine, and fail all pending commands with `error`."""
        self._closed = True
        for _, deadline, _ in self._timers.values():
            deadline.cancel()
        self._timers.clear()

        open_requests = [
            request for _, responses, _, _ in self._uncommitted for request, _ in _pop_all(responses)
        ]
        if self._batch is not None:
            open_requests += [request for request, _ in self._batch.responses]
            self._batch = None
        self._uncommitted.clear()

        pending = self._pending
        self._pending = {}
        _reject([*open_requests, *pending.values()], ApiError(error))

    # --- deciding and appending -----------------------------------------------------------------

    def _decide(
        self, command: Command[Any, Any] | Event[Any], ticket: Ticket
    ) -> "_Batch[State, SoftState, Record] | None":
        """Run a command, and return the pending batch, or None if there is nothing to append."""
        try:
            decision = self.machine.decide(self.state, self.soft, command, ticket, self._clock.now())
            fits = not decision.records or self._fits(decision.records)
            state = (
                self.machine.apply_all(self.state, decision.records) if decision.records and fits else None
            )
        except Exception as fault:
            # The decision hasn't changed anything yet. Only a failed assertion suggests that the state is
            # corrupt.
            if self._on_fault is None or not isinstance(fault, AssertionError):
                self._pending.pop(ticket, None)
                raise
            self._on_fault(command)
            return self._discard({ticket})

        if not fits:
            return self._discard({ticket, *[response.ticket for response in decision.responses]})

        responses = [(self._pending.pop(ticket), response) for ticket, response in decision.responses]
        if self._batch is None and not decision.records:
            self.soft = decision.soft
            self._write_lines(decision.log_lines)
            self._complete(self._end, responses, decision.effects, decision.timers)
            return None

        batch = self._batch or self._start_batch()
        if state is not None:
            self.state = state
        self.soft = decision.soft
        batch.records += decision.records
        batch.tickets += [ticket for ticket, _ in decision.responses]
        batch.responses += responses
        batch.effects += decision.effects
        batch.log_lines += decision.log_lines
        batch.timers.update(decision.timers)
        return batch

    def _fits(self, records: Sequence[Record]) -> bool:
        try:
            return self._log.fits(records)
        except StringTooLong as error:
            self._log_line(f"Rejected a command because its records can't be encoded. {error}")
            return False

    def _discard(self, tickets: set[Ticket]) -> "_Batch[State, SoftState, Record] | None":
        """Reject the commands involved in a decision that can't take effect."""
        self.soft = self.machine.forget(self.soft, frozenset(tickets))
        if self._batch is not None:
            self._batch.tickets += tickets  # a rollback must forget them as well
        requests = [self._pending.pop(ticket) for ticket in sorted(tickets) if ticket in self._pending]
        _reject(requests, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR))
        return self._batch

    def _start_batch(self) -> "_Batch[State, SoftState, Record]":
        """Start a batch, saving the current state so that it can be restored if the append fails."""
        self._batch = _Batch(self.state, self.soft)
        asyncio.get_running_loop().call_soon(self._append)
        return self._batch

    def _append(self) -> None:
        batch = self._batch
        self._batch = None
        if batch is None:
            return

        try:
            end = self._log.append(batch.records)
        except ApiError as error:
            self._roll_back(batch, error)
            return
        except Exception:
            # This is a bug, but restore the state and reject the commands before reporting it.
            self._roll_back(batch, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR))
            raise

        if end > self._committed_end:
            self._earlier.append((end, batch.state_before, batch.soft_before))
        self._write_lines(batch.log_lines)
        self._complete(end, batch.responses, batch.effects, batch.timers)

    def _write_lines(self, lines: Sequence[str]) -> None:
        for line in lines:
            self._log_line(line)

    def _complete(
        self,
        end: int,
        responses: "list[_Response]",
        effects: Sequence[Any],
        timers: Mapping[Hashable, Timer | None],
    ) -> None:
        """Set the timers, and send the responses and effects once the records below `end` commit."""
        self._set_timers(timers)
        self._end = end
        if end > self._committed_end:
            self.committed(self._log.committed_end)

        if end <= self._committed_end:
            self._send(responses, effects)
        elif responses or effects:
            timeout = None
            if responses and self._commit_timeout_ms is not None:
                timeout = self._deadlines.after(self._commit_timeout_ms, partial(self._time_out, responses))
            self._uncommitted.append((end, responses, effects, timeout))

    def _send(self, responses: "Sequence[_Response]", effects: Sequence[Any]) -> None:
        for (deferred, _), response in responses:
            deferred.settle(response)
        for effect in effects:
            self._carry_out(effect)

    def _time_out(self, responses: "list[_Response]") -> None:
        """Fail the commands whose records didn't commit in time. The records may still commit later."""
        late = [request for request, _ in _pop_all(responses)]
        _reject(late, ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE))

    def _roll_back(self, batch: "_Batch[State, SoftState, Record]", error: ApiError) -> None:
        self.state = batch.state_before
        self.soft = self.machine.forget(batch.soft_before, frozenset(batch.tickets))

        retry_ms = self._clock.mono_ms() + _RETRY_MS
        self._set_timers({key: Timer(retry_ms, event) for key, event in batch.events.items()})

        waiting = [self._pending.pop(ticket) for ticket in batch.tickets if ticket in self._pending]
        _reject([request for request, _ in batch.responses] + waiting, error)

    # --- timers ---------------------------------------------------------------------------------

    def _set_timers(self, timers: Mapping[Hashable, Timer | None]) -> None:
        for key, timer in timers.items():
            _, deadline, _ = self._timers.pop(key, (None, None, 0))
            if deadline is not None and timer is not None and deadline.at_ms <= timer.deadline_ms:
                deadline.postpone(timer.deadline_ms)  # the usual case: a heartbeat extends a session
            elif deadline is not None:
                deadline.cancel()
                deadline = None

            if timer is not None:
                deadline = deadline or self._deadlines.at(timer.deadline_ms, partial(self._fire, key))
                self._timers[key] = (timer, deadline, self._end)

    def _fire(self, key: Hashable) -> None:
        timer, _, end = self._timers.pop(key)
        if self._closed:
            return

        if timer.awaits_commit and end > self._committed_end:
            self._timers[key] = (
                timer,
                self._deadlines.after(_COMMIT_CHECK_MS, partial(self._fire, key)),
                end,
            )
            return

        # Skip the timer if a decision that is waiting to be appended has just reset or cancelled it.
        batch = self._batch
        if batch is None or key not in batch.timers:
            batch = self._decide(timer.event, NO_TICKET)
        if batch is not None:
            batch.events[key] = timer.event


_Request = tuple[Deferred[Any], Command[Any, Any]]
_Response = tuple[_Request, Any]
"""A request and its response."""


def _reject(requests: Sequence[_Request], error: ApiError) -> None:
    for deferred, command in requests:
        deferred.settle(command.refused(error))


def _pop_all(responses: list[_Response]) -> list[_Response]:
    """Empty the list and return its contents, so that no response is sent twice."""
    popped = responses[:]
    responses.clear()
    return popped


class _Batch(Generic[State, SoftState, Record]):
    """The decisions from one event loop iteration that have yet to be appended."""

    __slots__ = (
        "effects",
        "events",
        "log_lines",
        "records",
        "responses",
        "soft_before",
        "state_before",
        "tickets",
        "timers",
    )

    def __init__(self, state: State, soft: SoftState) -> None:
        self.state_before = state
        self.soft_before = soft
        self.events: dict[Hashable, Any] = {}
        """This iteration's events, by timer key.

        An event that didn't come from a timer is stored under a new, unique key.
        """
        self.records: list[Record] = []
        self.tickets: list[Ticket] = []
        self.responses: list[_Response] = []
        self.effects: list[Any] = []
        self.log_lines: list[str] = []
        self.timers: dict[Hashable, Timer | None] = {}
