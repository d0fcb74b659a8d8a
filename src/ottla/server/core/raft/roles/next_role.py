"""The role changes that a role can request. `transitions.py` carries them out."""

from enum import Enum, auto


class NextRole(Enum):
    """What a replica becomes next."""

    PROSPECTIVE = auto()
    """Start a pre-vote."""
    FORMER = auto()
    """After losing a pre-vote, go back to following the known leader, or wait for one."""
    CANDIDATE = auto()
    """Start an election after winning a pre-vote."""
    RESIGNED = auto()
    """Step down as leader."""
    UNATTACHED = auto()
    """Start the next epoch without a leader."""
