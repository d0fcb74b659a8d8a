"""Tests for judging a group's progress after the console has observed it for a while."""

from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.group_facts import GroupFacts
from ottla.overview.explanations.movement import LONG_WATCH_MS, Movements, moved
from ottla.overview.explanations.progress import explain_progress
from ottla.overview.findings import Severity
from ottla.overview.group_coordinator import Member
from ottla.overview.groups import GroupProgress, GroupsState, PartitionProgress
from ottla.protocol.ids import TopicPartition
from tests.overview.states import ORDERS

READER = (Member("m", "reader", "host"),)


def answer(looks: dict[int, PartitionProgress], protocol: str = "consumer") -> Explanation:
    """Return the answer after looks at these seconds."""
    movements: Movements = {}
    for second, at in looks.items():
        state = GroupState.STABLE if at.readers else GroupState.EMPTY
        listing, members = GroupListing("ward", protocol, GroupType.CLASSIC, state), ("m",) * len(at.readers)
        group = GroupProgress(listing, members, {ORDERS: at}, member_details=at.readers)
        movements = moved(movements, GroupsState([group], is_one=True, now_ms=second * 1000), LONG_WATCH_MS)
    (found,) = explain_progress(
        GroupFacts(group, max(looks) * 1000, "a:9092", movements["ward"], frozenset(), (), {}, None)
    )
    return found


def test_an_earlier_commit_does_not_prove_that_a_group_is_still_advancing() -> None:
    looks = {0: PartitionProgress(1, 5, 4, READER, 0), 5: PartitionProgress(5, 6, 1, READER, 100)}
    assert answer(looks).cause == "advancing"
    assert answer(looks | {38: PartitionProgress(5, 40, 35, READER, 33_000)}).answer == (
        "35 records are waiting. The offset of orders-0 has not moved for at least 33 s. "
        "That is normal for up to a minute."
    )


def test_records_with_future_timestamps_still_count_as_waiting() -> None:
    assert answer({0: PartitionProgress(1, 5, 4, (), 0)}).cause == "no-members"
    assert answer(dict.fromkeys((0, 60), PartitionProgress(1, 5, 4, READER, 0))).cause == "member-stuck"


def test_a_member_is_not_reported_as_stuck_at_an_offset_that_may_be_a_marker() -> None:
    found = answer(dict.fromkeys((0, 600), PartitionProgress(1, 2, 1, READER).unreadable()))
    assert (found.severity, "just be a transaction marker" in found.evidence[0]) == (None, True)


def test_manually_assigned_consumers_count_as_advancing_while_they_commit() -> None:
    looks = {0: PartitionProgress(1, 5, 4, (), 100), 5: PartitionProgress(5, 6, 1, (), 100)}
    assert answer(looks, protocol="").cause == "advancing"
    assert answer(looks | {50: looks[5]}, protocol="").cause == "no-members"


def test_one_deleted_offset_is_not_a_risk_because_it_may_be_a_marker() -> None:
    assert answer({0: PartitionProgress(1, 2, 0, READER, 0, start=2)}).severity is Severity.INFO
    assert answer({0: PartitionProgress(1, 3, 0, READER, 0, start=3)}).severity is Severity.WARNING


def test_a_share_group_with_deleted_records_is_offered_a_reset_that_moves_nothing_else() -> None:
    listing = GroupListing("x-ray", "share", GroupType.SHARE, GroupState.EMPTY)
    group = GroupProgress(listing, (), {ORDERS: PartitionProgress(1, 6, 1, (), start=5)})
    (found,) = explain_progress(GroupFacts(group, 0, "a:9092", None, frozenset(), (), {}, None))
    assert found.answer.endswith("It continues with the oldest record.")
    assert [each.command[:5] for each in found.suggestions] == [
        ("groups", "reset-offsets", "x-ray", "--shift-by", "0")
    ]


def test_the_advice_for_an_empty_sink_group_points_to_its_connector() -> None:
    listing = GroupListing("connect-lab", "consumer", GroupType.CLASSIC, GroupState.EMPTY)
    group = GroupProgress(listing, (), {ORDERS: PartitionProgress(1, 5, 4, (), 0)})
    (found,) = explain_progress(GroupFacts(group, 0, "a:9092", None, frozenset(), (), {}, None))
    assert "the sink connector lab" in found.suggestions[0].text


def stuck_application(*inputs: TopicPartition) -> GroupFacts:
    repartition = TopicPartition("ward-counts-repartition", 2)
    stuck = PartitionProgress(1, 5, 4, READER, 0)
    listing = GroupListing("ward", "streams", GroupType.STREAMS, GroupState.STABLE)
    group = GroupProgress(
        listing, ("m",), dict.fromkeys([*inputs, repartition], stuck), member_details=READER
    )
    movements: Movements = {}
    for now_ms in (0, 60_000):
        movements = moved(movements, GroupsState([group], is_one=True, now_ms=now_ms), LONG_WATCH_MS)
    return GroupFacts(group, 60_000, "a:9092", movements["ward"], frozenset(), (), {}, None)


def test_a_lone_stalled_repartition_topic_may_be_waiting_for_the_idle_timeout() -> None:
    (found,) = explain_progress(stuck_application())
    assert "idle timeout" in " ".join(found.evidence)


def test_a_stalled_repartition_topic_is_traced_to_the_blocking_input_record() -> None:
    held, cause = explain_progress(stuck_application(ORDERS))
    assert held.answer.startswith(
        "The steps that read ward-counts-repartition-2 wait for offset 1 of orders-0."
    )
    assert "owns orders-0, but isn't committing offsets for it" in cause.answer
