"""Compaction merges adjacent segments only if the result stays within the size and offset limits."""

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.compaction.cleaner import group_segments
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.segment import RELATIVE_OFFSET_MAX
from tests.server.core.log.a_log import a_batch, a_log, at, put, put_copy

START = 10


def group_sizes(log: PartitionLog) -> list[int]:
    end = log.segments.active.base_offset
    return [len(group) for group in group_segments(log, end, end)]


def segments_ending_at(*last_offsets: int) -> PartitionLog:
    """Return a log that starts at `START`, with an inactive segment for each of these offsets."""
    log = a_log()
    log.truncate_fully_and_start_at(Offset(START), at())
    for offset in last_offsets:
        put_copy(log, a_batch(b"x"), offset)
        log.roll(at())
    return log


def test_each_group_is_filled_up_to_the_segment_size() -> None:
    log = a_log(segment_bytes=3 * len(a_batch(b"x")))
    for _ in range(7):
        put(log, a_batch(b"x"))
        log.roll(at())

    assert group_sizes(log) == [3, 3, 1]


@pytest.mark.parametrize(
    ("distances", "sizes"),
    [
        ((5, RELATIVE_OFFSET_MAX), [2]),
        ((5, RELATIVE_OFFSET_MAX + 1), [1, 1]),
        ((5, RELATIVE_OFFSET_MAX, RELATIVE_OFFSET_MAX + 1), [2, 1]),
        ((5, RELATIVE_OFFSET_MAX + 1, RELATIVE_OFFSET_MAX + 2), [1, 2]),
    ],
)
def test_a_group_ends_at_the_last_offset_that_its_index_can_hold(
    distances: tuple[int, ...], sizes: list[int]
) -> None:
    assert group_sizes(segments_ending_at(*(START + distance for distance in distances))) == sizes


def test_an_emptied_segment_joins_a_group_however_many_offsets_it_spans() -> None:
    log = segments_ending_at(START + 5, START + RELATIVE_OFFSET_MAX + 1)
    _, second, _ = log.segments
    log.replace_segments([second], log.new_cleaned_segment(second.base_offset, at()), at())

    assert group_sizes(log) == [2]
