"""Tests for the time series behind the charts."""

from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType
from ottla.console.watching.history import History
from ottla.console.watching.snapshot import Snapshot
from ottla.overview.groups import GroupProgress, PartitionProgress
from tests.overview.states import ORDERS, cluster


def test_a_group_recreated_between_two_samples_gets_a_new_chart() -> None:
    history, listing = History(), GroupListing("ward", "", GroupType.CLASSIC, GroupState.EMPTY)
    ward = {"ward": GroupProgress(listing, (), {ORDERS: PartitionProgress(0, 9, 9, ())})}
    for at_ms, groups in ((0, ward), (1_000, {}), (5_000, ward)):
        history.add(Snapshot(at_ms, cluster(), [], {}, groups))
    assert history.points("lag", "ward") == [(5_000, 9)]
