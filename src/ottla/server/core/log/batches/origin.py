"""Where appended records come from, which determines how they are validated (`AppendOrigin`)."""

from enum import Enum, auto


class Origin(Enum):
    """The source of an append."""

    CLIENT = auto()
    """A produce request, which is fully validated."""
    COORDINATOR = auto()
    """A group or transaction coordinator, or a transaction marker. Epochs are checked, but sequence numbers
    aren't."""
    REPLICATION = auto()
    """A follower replicating from its leader. The batches already carry offsets and epochs."""
    RAFT_LEADER = auto()
    """The metadata quorum's leader, which assigns offsets and epochs itself."""
