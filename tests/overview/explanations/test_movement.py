"""Tests for deciding when a group counts as stalled."""

from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType
from ottla.overview.explanations.movement import Movements, moved
from ottla.overview.group_coordinator import Member
from ottla.overview.groups import GroupProgress, GroupsState, PartitionProgress
from tests.overview.states import ORDERS

READER = (Member("m", "reader", "host"),)


def standstill_s(*looks: PartitionProgress) -> int:
    """Return the standstill after looks at the group that are a second apart."""
    movements: Movements = {}
    for second, progress in enumerate(looks):
        listing = GroupListing("ward", "consumer", GroupType.CLASSIC, GroupState.STABLE)
        group = GroupProgress(listing, ("m",), {ORDERS: progress})
        movements = moved(movements, GroupsState([group], is_one=True, now_ms=second * 1000))
    return movements["ward"].stalled_ms(ORDERS, looks[-1], (len(looks) - 1) * 1000) // 1000


def test_a_commit_ends_a_stall_but_new_records_do_not() -> None:
    assert (
        standstill_s(
            PartitionProgress(2, 5, 3, READER),
            PartitionProgress(2, 6, 4, READER),
            PartitionProgress(2, 7, 5, READER),
        )
        == 2
    )
    assert (
        standstill_s(
            PartitionProgress(2, 5, 3, READER),
            PartitionProgress(2, 5, 3, READER),
            PartitionProgress(3, 5, 2, READER),
        )
        == 0
    )


def test_time_without_pending_records_does_not_count_as_a_stall() -> None:
    assert (
        standstill_s(
            PartitionProgress(2, 2, 0, READER),
            PartitionProgress(2, 2, 0, READER),
            PartitionProgress(2, 5, 3, READER),
        )
        == 0
    )


def test_a_joining_member_does_not_end_a_stall() -> None:
    assert standstill_s(*(PartitionProgress(2, 5, 3, readers) for readers in (READER, (), READER))) == 2
