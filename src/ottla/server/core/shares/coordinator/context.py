"""The context in which share coordinator commands run."""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.messages import share_snapshot_value
from ottla.protocol.wire.messages.share_snapshot_value import ShareSnapshotValue
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.shares.coordinator.records import ShareRecord
from ottla.server.core.shares.coordinator.state import ShareState, StoredState, encode_batches
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.state_machine.decision import Context
from ottla.server.core.state_machine.now import Now


class SharesContext(Context[ShareRecord, None]):
    """Provides a command with state, time, metadata and configuration, and collects its output."""

    __slots__ = ("config", "image", "state")

    def __init__(
        self,
        state: ShareState,
        ticket: Ticket,
        now: Now,
        image: MetadataImage,
        config: ShareCoordinatorConfig,
    ) -> None:
        super().__init__(None, ticket, now)
        self.state = state
        self.image = image
        self.config = config

    def check_exists(self, key: SharePartitionKey) -> None:
        """Raise ApiError if the partition doesn't exist in the cluster."""
        topic = self.image.topics.by_id(key.topic_id)
        if topic is None or key.partition not in topic.partitions:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    def find(self, key: SharePartitionKey, operation: str) -> StoredState:
        """Return a share partition's state. Raises ApiError if the group hasn't initialized it."""
        stored = self.state.partitions.get(key)
        if stored is None:
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"{operation} operation on uninitialized share partition not allowed.",
            )
        return stored

    def write_snapshot(self, key: SharePartitionKey, state: StoredState) -> None:
        """Write a snapshot record containing a share partition's full state."""
        value = ShareSnapshotValue(
            snapshot_epoch=state.snapshot_epoch,
            state_epoch=state.state_epoch,
            leader_epoch=state.leader_epoch,
            start_offset=state.start_offset,
            delivery_complete_count=state.delivery_complete_count,
            create_timestamp=state.created_ms,
            write_timestamp=state.written_ms,
            state_batches=encode_batches(share_snapshot_value.StateBatch, state.batches),
        )
        self.write(ShareRecord(key, value))


def check_not_negative(**numbers: int) -> None:
    """Raise ApiError if an argument is negative. The error message is built from the argument's name."""
    for name, number in numbers.items():
        if number < 0:
            raise ApiError(
                ErrorCode.INVALID_REQUEST, f"The {name.replace('_', ' ')} cannot be a negative number."
            )
