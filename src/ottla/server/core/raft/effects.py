"""Effects of the core. The runtime applies them in order.

`PersistQuorumState` and `CompleteSnapshot` must be on disk before the next effect starts. This prevents a
second vote in the same epoch after a crash. `SyncLog` runs in the background and is completed by the event
`Fsynced`. All files are in the directory `__cluster_metadata-0`.
"""

from types import MappingProxyType
from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.typed_tuples import distinct
from ottla.server.core.raft.voters import Endpoints, Node


@distinct
class PersistQuorumState(NamedTuple):
    """Replace the file `quorum-state` and sync it."""

    content: bytes


@distinct
class Append(NamedTuple):
    """Append complete batches unchanged."""

    epoch: int
    base_offset: int
    end_offset: int
    data: bytes


@distinct
class SyncLog(NamedTuple):
    """Sync all appended batches, then pass `Fsynced` to the core.

    At most one sync runs at a time.
    """


@distinct
class TruncateTo(NamedTuple):
    """Remove all records from `offset` on. None of them was committed."""

    offset: int


@distinct
class Accepted(NamedTuple):
    """The records of a proposal have the offsets `[base_offset, end_offset)`.

    They commit when the high watermark passes `end_offset`.
    """

    ticket: Ticket
    base_offset: int
    end_offset: int


@distinct
class ProposalRefused(NamedTuple):
    """A proposal was not appended, because this replica no longer leads its epoch."""

    ticket: Ticket
    error: ErrorCode


@distinct
class HighWatermarkAdvanced(NamedTuple):
    """Records below `offset` are committed. Apply them to the state machine."""

    offset: int


@distinct
class LoadSnapshot(NamedTuple):
    """Load this snapshot into the state machine, and apply the log from its end offset."""

    snapshot: EpochAndOffset


@distinct
class LeaderChanged(NamedTuple):
    """The leader that this replica knows has changed. `endpoints` are its controller listeners."""

    epoch: int
    leader_id: int | None
    endpoints: Endpoints = MappingProxyType({})


@distinct
class BecameLeader(NamedTuple):
    """This replica leads, and all records of earlier epochs are committed and applied.

    The controller may write.
    """

    epoch: int


@distinct
class LostLeadership(NamedTuple):
    """This replica no longer leads `epoch`. Proposals that are not committed may be lost."""

    epoch: int


@distinct
class Send(NamedTuple):
    """Send a request to a peer, in the highest version that both support.

    The event `ResponseReceived` or `RequestFailed` follows.
    """

    correlation_id: int
    destination: Node
    request: Message


@distinct
class Respond(NamedTuple):
    """Send this response."""

    ticket: Ticket
    response: Message


@distinct
class RespondFromLog(NamedTuple):
    """Send this response to Fetch with records of the log.

    The records are those from `offset` up to `end_offset`, `max_bytes` at most, but at least one batch.
    """

    ticket: Ticket
    response: Message
    offset: int
    end_offset: int
    max_bytes: int


@distinct
class RespondFromSnapshot(NamedTuple):
    """Send this response to FetchSnapshot, with up to `max_bytes` of the file from `position`."""

    ticket: Ticket
    response: Message
    snapshot: EpochAndOffset
    position: int
    max_bytes: int


@distinct
class WriteSnapshotChunk(NamedTuple):
    """Write `data` at `position` of the `.part` file of a snapshot. Position 0 starts a new file."""

    snapshot: EpochAndOffset
    position: int
    data: bytes


@distinct
class CompleteSnapshot(NamedTuple):
    """Sync the `.part` file and rename it to the snapshot."""

    snapshot: EpochAndOffset


@distinct
class DiscardSnapshot(NamedTuple):
    """Remove the `.part` file."""

    snapshot: EpochAndOffset


@distinct
class RestartLogAt(NamedTuple):
    """Remove all records and `older` snapshots. The empty log starts at the end offset of `snapshot`."""

    snapshot: EpochAndOffset
    older: tuple[EpochAndOffset, ...]


@distinct
class DeleteBefore(NamedTuple):
    """Start the log at the end offset of `snapshot`.

    Segments that end before it and the `older` snapshots can be deleted.
    """

    snapshot: EpochAndOffset
    older: tuple[EpochAndOffset, ...]


@distinct
class LogMessage(NamedTuple):
    """Log a message with Kafka's text."""

    text: str
    is_error: bool = False


@distinct
class BatchesRejected(NamedTuple):
    """Log that a response of the leader contained batches that can't be appended. They are fetched again."""

    reason: str


@distinct
class ShutdownCompleted(NamedTuple):
    """The replica has left the quorum. `in_order` is false if the timeout passed first."""

    in_order: bool


Effect = (
    PersistQuorumState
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
