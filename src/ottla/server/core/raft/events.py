"""The events that drive the Raft core. The runtime passes each one to `RaftCore.step`."""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.batches import PreparedBatch
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.typed_tuples import with_typed_equality


@with_typed_equality
class Started(NamedTuple):
    """The first event, delivered once the log is recovered and the listeners are open."""


@with_typed_equality
class Ticked(NamedTuple):
    """The time returned by `next_deadline` has passed."""


@with_typed_equality
class Fsynced(NamedTuple):
    """All records that were appended before the last `SyncLog` are on disk.

    If a sync fails, the node stops instead of delivering this event.
    """


@with_typed_equality
class Proposed(NamedTuple):
    """The active controller for `epoch` wants to append `batches`."""

    ticket: Ticket
    epoch: int
    batches: tuple[PreparedBatch, ...]


@with_typed_equality
class RequestReceived(NamedTuple):
    """A peer or client has sent a request.

    The core answers with a `Respond` effect. For a parked fetch, that happens in a later step.
    """

    ticket: Ticket
    listener: str
    """The listener's name, in upper case. Responses give the leader's address on this listener."""
    version: int
    request: Message


@with_typed_equality
class ResponseReceived(NamedTuple):
    """The response to `Send(correlation_id)`."""

    correlation_id: int
    response: Message


@with_typed_equality
class RequestFailed(NamedTuple):
    """The request from `Send(correlation_id)` failed without a response.

    `error` is BROKER_NOT_AVAILABLE if the connection failed, NETWORK_EXCEPTION if the connection was closed,
    REQUEST_TIMED_OUT if the peer did not respond, and UNSUPPORTED_VERSION if the peer does not support the
    request.
    """

    correlation_id: int
    error: ErrorCode


@with_typed_equality
class SnapshotCreated(NamedTuple):
    """The state machine has written and synced a snapshot of all records below `snapshot.offset`."""

    snapshot: EpochAndOffset
    size: int


@with_typed_equality
class LogCleaned(NamedTuple):
    """Snapshot retention now allows the log to be deleted up to `snapshot`'s end offset."""

    snapshot: EpochAndOffset


@with_typed_equality
class ResignRequested(NamedTuple):
    """The controller for `epoch` can't continue, and wants to resign."""

    epoch: int


@with_typed_equality
class UpgradeRequested(NamedTuple):
    """The controller has agreed to upgrade kraft.version."""


@with_typed_equality
class ShutdownRequested(NamedTuple):
    """The node is shutting down. A leader resigns, then waits up to `timeout_ms` for a successor."""

    timeout_ms: int


Event = (
    Started
    | Ticked
    | Fsynced
    | Proposed
    | RequestReceived
    | ResponseReceived
    | RequestFailed
    | SnapshotCreated
    | LogCleaned
    | ResignRequested
    | UpgradeRequested
    | ShutdownRequested
)
