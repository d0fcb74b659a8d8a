"""Tests for rebalance reasons that a coordinator reports only after a long history."""

from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType, LastRebalance
from ottla.overview.explanations.rebalances import explain_rebalances
from ottla.overview.groups import GroupProgress
from tests.server.core.groups.applications import Application, with_changelog
from tests.server.core.groups.test_last_rebalance import reason
from tests.server.core.groups.test_warmup import report


def test_a_completed_warmup_is_reported_as_the_rebalance_cause() -> None:
    application = Application(with_changelog())
    application.join("a")
    application.settle()
    application.join("b", **report())
    application.settle("Reconciling")
    application.beat("b", **report(2, 3))
    application.settle()
    group = GroupProgress(GroupListing("g", "streams", GroupType.STREAMS, GroupState.STABLE), ("a", "b"), {})
    history = [LastRebalance(0, reason(application.coordinator))]
    assert explain_rebalances(group, history, 0, "a:9092").cause == "warmed-up"


def test_static_membership_is_not_suggested_for_a_share_group() -> None:
    group = GroupProgress(GroupListing("g", "share", GroupType.SHARE, GroupState.EMPTY), (), {})
    found = explain_rebalances(group, [LastRebalance(0, "Member a left the share group.")], 0, "a:9092")
    assert (found.cause, [each.text for each in found.suggestions]) == (
        "member-left",
        ["To see the members:"],
    )
