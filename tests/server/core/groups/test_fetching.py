"""Tests for fetching committed, missing and pending offsets with OffsetFetch."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.server.core.groups.offsets.fetch import FetchedOffset
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import TOPIC_ID, commits, fetches
from tests.server.core.groups.transactions import abort, commit, pending

UNSTABLE = ErrorCode.UNSTABLE_OFFSET_COMMIT
OTHER_ID = bytes(15) + b"\x09"


def test_the_offset_is_minus_one_if_nothing_was_committed() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(topic="t"))
    assert coordinator.ask(fetches(("t", 1), ("u", 0))) == (
        FetchedOffset("t", TOPIC_ID, 1),
        FetchedOffset("u", TOPIC_ID, 0),
    )


def test_an_unknown_group_has_no_offsets() -> None:
    coordinator = Coordinator()
    assert coordinator.ask(fetches(("t", 0))) == (FetchedOffset("t", TOPIC_ID, 0),)
    assert coordinator.ask(fetches(every=True)) == ()


def test_all_offsets_are_ordered_by_topic_and_partition() -> None:
    coordinator = Coordinator()
    for topic, partition in (("u", 1), ("t", 10), ("t", 9), ("u", 0)):
        coordinator.ask(commits(partition, topic=topic, partition=partition))
    told = [(each.topic, each.partition, each.offset) for each in coordinator.ask(fetches(every=True))]
    assert told == [("t", 9, 9), ("t", 10, 10), ("u", 0, 0), ("u", 1, 1)]


def test_a_recreated_topic_does_not_inherit_the_old_offsets() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(7))
    assert coordinator.ask(fetches(("t", 0), topic_id=OTHER_ID))[0].offset == -1
    assert coordinator.ask(fetches(("t", 0), topic_id=ZERO))[0].offset == 7


def test_a_commit_without_a_topic_id_matches_any_topic_with_that_name() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(7, topic_id=ZERO))
    assert coordinator.ask(fetches(("t", 0), topic_id=OTHER_ID))[0].offset == 7


def test_a_pending_offset_is_an_error_for_clients_that_require_stable_offsets() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(1))
    coordinator.ask(commits(1, partition=1))
    pending(coordinator, producer_id=9, offset=5)
    assert coordinator.ask(fetches())[0].offset == 1
    stable = coordinator.ask(fetches(("t", 0), ("t", 1), stable=True))
    assert [(each.offset, each.error) for each in stable] == [(-1, UNSTABLE), (1, ErrorCode.NONE)]
    everything = coordinator.ask(fetches(every=True, stable=True))
    assert [each.error for each in everything] == [UNSTABLE, ErrorCode.NONE]


def test_a_pending_offset_takes_effect_on_commit_and_is_discarded_on_abort() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(1))
    pending(coordinator, producer_id=9, offset=5)
    pending(coordinator, producer_id=8, offset=6)
    abort(coordinator, producer_id=8)
    assert coordinator.ask(fetches(stable=True))[0].error is UNSTABLE
    commit(coordinator, producer_id=9)
    assert coordinator.ask(fetches(stable=True))[0].offset == 5
    assert len(coordinator.state.pending) == len(coordinator.state.open_transactions) == 0


def test_a_later_commit_replaces_the_offset_of_an_earlier_transaction() -> None:
    coordinator = Coordinator()
    pending(coordinator, producer_id=9, offset=5)
    coordinator.ask(commits(70))
    commit(coordinator, producer_id=9)
    assert coordinator.ask(fetches())[0].offset == 70


def test_a_group_may_have_only_pending_offsets() -> None:
    coordinator = Coordinator()
    pending(coordinator, producer_id=9, offset=5)
    assert coordinator.ask(fetches())[0].offset == -1
    assert coordinator.ask(fetches(every=True)) == ()
    assert coordinator.ask(fetches(stable=True))[0].error is UNSTABLE


def test_a_marker_without_pending_offsets_changes_nothing() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(1))
    commit(coordinator, producer_id=99)
    assert coordinator.ask(fetches(stable=True))[0].offset == 1
