"""The change of role that is due. `transitions.py` carries it out."""

from enum import Enum, auto


class NextRole(Enum):
    """What a replica becomes next."""

    PROSPECTIVE = auto()
    """Start a pre-vote."""
    FORMER = auto()
    """Follow the known leader again after a lost pre-vote, or wait for one."""
    CANDIDATE = auto()
    """Start an election after a won pre-vote."""
    RESIGNED = auto()
    """Stop leading."""
    UNATTACHED = auto()
    """Start the next epoch without a leader."""
