"""How much work a long computation on a log does before it lets the event loop serve requests."""

from typing import Final, NamedTuple


class StepSizes(NamedTuple):
    """The size of a step, for each kind of computation. Each default takes a few milliseconds.

    The simulator can use tiny steps instead, so that even a short log takes many steps.
    """

    replayed_batches: int = 150
    """Batches that a truncation replays into the producer state."""
    appended_batches: int = 250
    """Batches that a follower appends."""
    moved_batches: int = 100
    """Batches that a move copies to another log directory."""
    cleaned_records: int = 2000
    """Records that compaction handles. A batch counts as several records."""
    slice_max_s: float = 0.01
    """How long a follower on a busy broker may run one step after another."""


DEFAULT_STEP_SIZES: Final = StepSizes()
