"""Commands and decisions for the replicated state machines: the controller and the coordinators.

- A command's `decide` method reads the state, adds records, timers and log lines to its context, and returns
  the response. It has no other side effects.
- Durable state only changes when records are applied, whether the machine is running or still loading.
- Machines are driven by `server/runtime/machine_runner.py`, which appends each decision's records atomically
  and sends the response once they are committed.
"""

from collections.abc import Hashable
from typing import Any, Final, Generic, NamedTuple, Protocol, Self, TypeVar

from mypy_extensions import mypyc_attr

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.state_machine.now import Now

Record = TypeVar("Record")
SoftState = TypeVar("SoftState")
ContextType = TypeVar("ContextType", contravariant=True)
ResponseType = TypeVar("ResponseType", covariant=True)

NO_TICKET: Final = Ticket(0)
"""The placeholder ticket for events, which don't need a response."""


class Command(Protocol[ContextType, ResponseType]):
    """A request to a state machine."""

    def decide(self, context: ContextType) -> ResponseType | None:
        """Return the response, or None if it is sent with `context.respond`, now or later.

        Raises ApiError to reject the command.
        """

    def refused(self, error: ApiError) -> ResponseType:
        """Return the response for a command that failed with `error`."""


class Event(Protocol[ContextType]):
    """A command that doesn't have a response, such as a timer firing."""

    def decide(self, context: ContextType) -> None: ...


class CommandRefused(NamedTuple):
    """The response to a command that failed as a whole."""

    error: ErrorCode
    message: str | None = None

    @classmethod
    def with_error(cls, error: ApiError) -> "CommandRefused":
        return cls(error.code, error.message)


class IllegalReplay(Exception):
    """The log contains records that a correct coordinator never writes, so the partition can't be loaded."""


class Response(NamedTuple):
    """The response to the command with this ticket."""

    ticket: Ticket
    response: Any


class Timer(NamedTuple):
    """An event that fires at monotonic time `deadline_ms`, unless it is reset or cancelled first."""

    deadline_ms: int
    event: Any
    awaits_commit: bool = False
    """Whether the event must also wait for a commit: all appends that precede the one that set the timer must
    be committed first."""


@mypyc_attr(allow_interpreted_subclasses=True)
class Context(Generic[Record, SoftState]):
    """Holds a decision's inputs and collects its results. Subclasses add the machine's state."""

    __slots__ = ("effects", "log_lines", "now", "records", "responses", "soft", "ticket", "timers")

    def __init__(self, soft: SoftState, ticket: Ticket, now: Now) -> None:
        self.soft = soft
        """Immutable state that isn't stored in the log, and is therefore lost when the leader changes."""
        self.ticket = ticket
        """Identifies the command, so that a later decision can respond to it."""
        self.now = now
        self.records: list[Record] = []
        self.responses: list[Response] = []
        self.timers: dict[Hashable, Timer | None] = {}
        """Timer changes, by key. A timer replaces any earlier one with the same key, and None cancels it."""
        self.effects: list[Any] = []
        """Requests to other nodes, which are sent once this decision's records are committed."""
        self.log_lines: list[str] = []
        """Messages for the node's log, worded the same as in Kafka."""

    def write(self, *records: Record) -> None:
        """Append `records` to the log."""
        self.records.extend(records)

    def respond(self, ticket: Ticket, response: Any) -> None:
        """Respond to an earlier command, or to this one."""
        self.responses.append(Response(ticket, response))

    def set_timer(self, key: Hashable, delay_ms: int, event: Any, *, awaits_commit: bool = False) -> None:
        self.timers[key] = Timer(self.now.mono_ms + delay_ms, event, awaits_commit)

    def cancel_timer(self, key: Hashable) -> None:
        self.timers[key] = None

    def log(self, line: str) -> None:
        self.log_lines.append(line)

    def run(self, command: Command[Self, Any] | Event[Self]) -> ApiError | None:
        """Call `command.decide`. If it raises ApiError, discard all other results and return the error."""
        soft = self.soft
        try:
            response = command.decide(self)
        except ApiError as error:
            assert self.ticket != NO_TICKET, "an event can't be refused"
            self.soft = soft
            for collected in (self.records, self.responses, self.timers, self.effects, self.log_lines):
                collected.clear()
            # Only commands have tickets.
            self.respond(self.ticket, command.refused(error))  # type: ignore[union-attr]
            return error

        if response is not None:
            self.responses.append(Response(self.ticket, response))
        return None
