"""The result of a successful simulation."""

from collections.abc import Mapping
from typing import NamedTuple


class Outcome(NamedTuple):
    """Statistics of one simulation. `trace` is a hash of everything that happened."""

    seed: int
    simulated_s: float
    operations: int
    faults: Mapping[str, int]
    """Number of injected faults by kind."""
    events: int
    trace: str
    truncations: int = 0
    """How often a replica was truncated or emptied. Only `slow-steps` counts this."""
