"""Events of the core. The runtime passes each to `Quorum.step` with the current time."""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.batches import PreparedBatch
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.typed_tuples import distinct


@distinct
class Started(NamedTuple):
    """The first event, after the log is recovered and the listeners are open."""


@distinct
class Ticked(NamedTuple):
    """The time of `next_deadline` has passed."""


@distinct
class Fsynced(NamedTuple):
    """All records that were appended before the last `SyncLog` are on disk.

    A sync that fails stops the node instead.
    """


@distinct
class Proposed(NamedTuple):
    """The active controller of `epoch` proposes `batches`."""

    ticket: Ticket
    epoch: int
    batches: tuple[PreparedBatch, ...]


@distinct
class RequestReceived(NamedTuple):
    """A peer or client has sent a request.

    The response is a `Respond` effect. For a parked fetch, it follows in a later step.
    """

    ticket: Ticket
    listener: str
    """Name of the listener, in upper case. Responses contain the leader's address on this listener."""
    version: int
    request: Message


@distinct
class ResponseReceived(NamedTuple):
    """The response to `Send(correlation_id)`."""

    correlation_id: int
    response: Message


@distinct
class RequestFailed(NamedTuple):
    """`Send(correlation_id)` got no response.

    `error` is BROKER_NOT_AVAILABLE if the connection failed, NETWORK_EXCEPTION if it was closed,
    REQUEST_TIMED_OUT if the peer did not respond, and UNSUPPORTED_VERSION if it does not support the request.
    """

    correlation_id: int
    error: ErrorCode


@distinct
class SnapshotCreated(NamedTuple):
    """The state machine has written and synced a snapshot of all records below `snapshot.offset`."""

    snapshot: EpochAndOffset
    size: int


@distinct
class LogCleaned(NamedTuple):
    """Snapshot retention allows deleting the log up to the end offset of `snapshot`."""

    snapshot: EpochAndOffset


@distinct
class ResignRequested(NamedTuple):
    """The controller of `epoch` can't continue and resigns."""

    epoch: int


@distinct
class UpgradeRequested(NamedTuple):
    """The controller has agreed to upgrade kraft.version."""


@distinct
class ShutdownRequested(NamedTuple):
    """The node stops. A leader resigns and waits for its successor, for `timeout_ms` at most."""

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
