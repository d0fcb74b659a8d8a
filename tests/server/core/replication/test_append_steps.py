"""Tests for how a follower appends a large response in steps."""

from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES
from ottla.server.core.replication.append_steps import AppendSteps
from tests.server.core.log.a_log import a_batch

BATCHES_PER_STEP = DEFAULT_STEP_SIZES.appended_batches
_BATCH = bytes(a_batch(b"x"))


def split(steps: AppendSteps, records: bytes, bytes_max: int = 1 << 30) -> list[tuple[float, bool]]:
    """Return each part's number of batches, and whether a pause precedes it."""
    return [
        (len(part.records) / len(_BATCH), part.must_pause_first) for part in steps.split(records, bytes_max)
    ]


def test_partitions_in_one_response_share_the_per_step_limit() -> None:
    steps = AppendSteps()

    assert split(steps, _BATCH * (BATCHES_PER_STEP - 1)) == [(BATCHES_PER_STEP - 1, False)]
    assert split(steps, _BATCH * (BATCHES_PER_STEP + 3)) == [(1, False), (BATCHES_PER_STEP, True), (2, True)]


def test_a_response_larger_than_a_segment_is_split() -> None:
    assert split(AppendSteps(), _BATCH * 5, 2 * len(_BATCH) + 1) == [(2, False), (2, False), (1, False)]


def test_a_batch_larger_than_a_segment_is_left_for_the_log_to_reject() -> None:
    assert split(AppendSteps(), _BATCH, 10) == [(1, False)]


def test_an_incomplete_last_batch_is_ignored() -> None:
    for size in range(len(_BATCH)):
        assert split(AppendSteps(), _BATCH + _BATCH[:size]) == [(1, False)]
