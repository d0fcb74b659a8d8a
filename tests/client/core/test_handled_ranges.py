"""Tests that committed offset metadata never marks an unhandled record as handled."""

from ottla.client import ConsumerRecord
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.handled_ranges import HandledRanges

POSITION = HandledRanges([range(6, 8), range(9, 10)], leader_epoch=0).attach_to(CommittedOffset(5))


def covered(position: CommittedOffset, leader_epoch: int = 0) -> list[int]:
    covers = HandledRanges.of(position).covers
    return [
        at for at in range(12) if covers(ConsumerRecord("t", 0, at, 0, None, None, leader_epoch=leader_epoch))
    ]


def test_handled_ranges_survive_a_round_trip() -> None:
    assert POSITION.metadata == "ottla.handled:5:0:1+2,1+1"
    assert covered(POSITION) == [6, 7, 9]


def test_metadata_for_a_different_offset_is_ignored() -> None:
    assert covered(POSITION._replace(offset=4)) == []


def test_records_from_a_newer_leader_epoch_do_not_count_as_handled() -> None:
    assert covered(POSITION, leader_epoch=1) == []


def test_ranges_beyond_the_size_limit_are_dropped() -> None:
    ranges = [range(at, at + 11) for at in range(1, 50_000, 20)]
    position = HandledRanges(ranges).attach_to(CommittedOffset(0))
    kept = HandledRanges.of(position).ranges
    assert 4_000 < len(position.metadata) <= 4_096
    assert kept == ranges[: len(kept)]
