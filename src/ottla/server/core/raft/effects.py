"""The effects that the Raft core emits, which the runtime must apply in order.

`PersistQuorumState`, `PersistCatchingUp` and `CompleteSnapshot` must reach the disk before the next effect
starts, which is what prevents a second vote in the same epoch after a crash. `SyncLog` runs in the
background, and its completion is reported by an `Fsynced` event. All files are in the `__cluster_metadata-0`
directory.
"""

from types import MappingProxyType
from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.typed_tuples import with_typed_equality
from ottla.server.core.raft.voters import Endpoints, Node


@with_typed_equality
class PersistQuorumState(NamedTuple):
    """Replace the `quorum-state` file and sync it."""

    content: bytes


@with_typed_equality
class PersistCatchingUp(NamedTuple):
    """Durably create or remove the `catching-up` file. See `empty_voter`."""

    is_catching_up: bool


@with_typed_equality
class Append(NamedTuple):
    """Append complete batches unchanged."""

    epoch: int
    base_offset: int
    end_offset: int
    data: bytes


@with_typed_equality
class SyncLog(NamedTuple):
    """Sync all appended batches, then pass `Fsynced` to the core.

    At most one sync runs at a time.
    """


@with_typed_equality
class TruncateTo(NamedTuple):
    """Remove all records at or above `offset`. None of them were committed."""

    offset: int


@with_typed_equality
class Accepted(NamedTuple):
    """A proposal was accepted, and its records were assigned the offsets `[base_offset, end_offset)`.

    They commit when the high watermark passes `end_offset`.
    """

    ticket: Ticket
    base_offset: int
    end_offset: int


@with_typed_equality
class ProposalRefused(NamedTuple):
    """A proposal was rejected, because this replica is no longer the leader for its epoch."""

    ticket: Ticket
    error: ErrorCode


@with_typed_equality
class HighWatermarkAdvanced(NamedTuple):
    """Records below `offset` are committed. Apply them to the state machine."""

    offset: int


@with_typed_equality
class LoadSnapshot(NamedTuple):
    """Load this snapshot into the state machine, then apply the log from the snapshot's end offset."""

    snapshot: EpochAndOffset


@with_typed_equality
class LeaderChanged(NamedTuple):
    """This replica's view of the leader has changed. `endpoints` are the leader's controller listeners."""

    epoch: int
    leader_id: int | None
    endpoints: Endpoints = MappingProxyType({})


@with_typed_equality
class BecameLeader(NamedTuple):
    """This replica is the leader, and all records from earlier epochs are committed and applied.

    The controller may now start writing.
    """

    epoch: int


@with_typed_equality
class LostLeadership(NamedTuple):
    """This replica is no longer the leader for `epoch`, so uncommitted proposals may be lost."""

    epoch: int


@with_typed_equality
class Send(NamedTuple):
    """Send a request to a peer, using the highest version that both sides support.

    The outcome is reported by a `ResponseReceived` or `RequestFailed` event.
    """

    correlation_id: int
    destination: Node
    request: Message


@with_typed_equality
class Respond(NamedTuple):
    """Send this response."""

    ticket: Ticket
    response: Message


@with_typed_equality
class RespondFromLog(NamedTuple):
    """Send this Fetch response, filled in with records from the log.

    The records run from `offset` up to `end_offset`. They are limited to `max_bytes`, but always include at
    least one batch.
    """

    ticket: Ticket
    response: Message
    offset: int
    end_offset: int
    max_bytes: int


@with_typed_equality
class RespondFromSnapshot(NamedTuple):
    """Send this FetchSnapshot response, with up to `max_bytes` of the file starting at `position`."""

    ticket: Ticket
    response: Message
    snapshot: EpochAndOffset
    position: int
    max_bytes: int


@with_typed_equality
class WriteSnapshotChunk(NamedTuple):
    """Write `data` at `position` in a snapshot's `.part` file. Position 0 starts a new file."""

    snapshot: EpochAndOffset
    position: int
    data: bytes


@with_typed_equality
class CompleteSnapshot(NamedTuple):
    """Sync a snapshot's `.part` file and give it its final name."""

    snapshot: EpochAndOffset


@with_typed_equality
class DiscardSnapshot(NamedTuple):
    """Remove the `.part` file."""

    snapshot: EpochAndOffset


@with_typed_equality
class RestartLogAt(NamedTuple):
    """Remove all records and the `older` snapshots, and restart the log at `snapshot`'s end offset."""

    snapshot: EpochAndOffset
    older: tuple[EpochAndOffset, ...]


@with_typed_equality
class DeleteBefore(NamedTuple):
    """Advance the log start offset to `snapshot`'s end offset.

    The `older` snapshots, and any segments that end before that offset, can then be deleted.
    """

    snapshot: EpochAndOffset
    older: tuple[EpochAndOffset, ...]


@with_typed_equality
class LogMessage(NamedTuple):
    """Log a message, worded the same as in Kafka."""

    text: str
    is_error: bool = False


@with_typed_equality
class BatchesRejected(NamedTuple):
    """Log that the leader sent batches that can't be appended. They will be fetched again."""

    reason: str


@with_typed_equality
class ShutdownCompleted(NamedTuple):
    """The replica has left the quorum. `in_order` is false if the timeout passed first."""

    in_order: bool


Effect = (
    PersistQuorumState
    | PersistCatchingUp
    | Append
    | SyncLog
    | TruncateTo
    | Accepted
    | ProposalRefused
    | HighWatermarkAdvanced
    | LoadSnapshot
    | LeaderChanged
    | BecameLeader
    | LostLeadership
    | Send
    | Respond
    | RespondFromLog
    | RespondFromSnapshot
    | WriteSnapshotChunk
    | CompleteSnapshot
    | DiscardSnapshot
    | RestartLogAt
    | DeleteBefore
    | LogMessage
    | BatchesRejected
    | ShutdownCompleted
)
