"""Tests for deleting offsets, groups, and the offsets of deleted topics."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.offsets.delete import DeleteOffsets
from ottla.server.core.groups.offsets.delete_of_topics import DeletedTopic, DeleteOffsetsOfTopics
from ottla.server.core.groups.types.classic import GroupMetadata, Protocol
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import TOPIC_ID, a_member, a_stable_group, commits, fetches, joins
from tests.server.core.groups.transactions import commit, pending

OTHER_ID = bytes(15) + b"\x09"


def delete_offsets(coordinator: Coordinator, *partitions: tuple[str, int], group: str = "g") -> object:
    return coordinator.ask(DeleteOffsets(group, partitions))


def delete_group(coordinator: Coordinator, group: str = "g") -> ErrorCode:
    response: ErrorCode = coordinator.ask(DeleteGroup(group))
    return response


def forget(coordinator: Coordinator, topic_id: bytes, name: str = "t") -> None:
    coordinator.post(DeleteOffsetsOfTopics((DeletedTopic(topic_id, name),)))


def test_offsets_of_an_empty_group_can_be_deleted() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(1))
    assert delete_offsets(coordinator, ("t", 0), ("t", 1)) == (ErrorCode.NONE, ErrorCode.NONE)
    assert len(coordinator.log) == 2, "one tombstone"
    assert coordinator.reload().ask(fetches())[0].offset == -1


def test_offsets_of_an_unknown_group_cannot_be_deleted() -> None:
    refusal = CommandRefused(ErrorCode.GROUP_ID_NOT_FOUND, "Group g not found.")
    assert delete_offsets(Coordinator(), ("t", 0)) == refusal


def test_offsets_of_subscribed_topics_cannot_be_deleted() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    for topic in ("t", "u"):
        coordinator.ask(commits(1, topic=topic, member_id="a", generation=1))
    response = delete_offsets(coordinator, ("t", 0), ("u", 0))
    assert response == (ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.NONE)
    assert [each.offset for each in coordinator.ask(fetches(("t", 0), ("u", 0)))] == [1, -1]


def test_offsets_cannot_be_deleted_while_the_group_has_non_consumer_members() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "w", protocol_type="connect", protocols=(Protocol("p", b""),))
    coordinator.advance(3_000)
    assert delete_offsets(coordinator, ("t", 0)) == CommandRefused(ErrorCode.NON_EMPTY_GROUP)


def test_deleting_an_offset_also_deletes_its_pending_offsets() -> None:
    coordinator = Coordinator()
    pending(coordinator, producer_id=9, offset=5)
    assert delete_offsets(coordinator, ("t", 0)) == (ErrorCode.NONE,)
    commit(coordinator, producer_id=9)
    assert coordinator.ask(fetches(stable=True))[0].offset == -1


def test_an_empty_group_is_deleted_with_its_offsets() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(commits(1, member_id="a", generation=1))
    coordinator.advance(10_000)
    pending(coordinator, producer_id=9, offset=5, topic="u")
    assert delete_group(coordinator) is ErrorCode.NONE
    state = coordinator.state
    assert len(state.groups) == len(state.offsets) == len(state.open_transactions) == len(state.pending) == 0
    assert delete_group(coordinator) is ErrorCode.GROUP_ID_NOT_FOUND


def test_a_group_with_members_cannot_be_deleted() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert delete_group(coordinator) is ErrorCode.NON_EMPTY_GROUP
    a_member(coordinator, "b")
    assert delete_group(coordinator) is ErrorCode.NON_EMPTY_GROUP


def test_a_pending_member_id_is_invalid_after_the_group_is_deleted() -> None:
    coordinator = Coordinator()
    coordinator.ask(joins(fresh="a"))
    assert delete_group(coordinator) is ErrorCode.NONE
    assert coordinator.ask(joins("a")).error is ErrorCode.UNKNOWN_MEMBER_ID


@pytest.mark.parametrize(
    ("committed_for", "deleted", "left"),
    [(TOPIC_ID, TOPIC_ID, -1), (TOPIC_ID, OTHER_ID, 1), (ZERO, OTHER_ID, -1)],
    ids=["same", "recreated", "unknown"],
)
def test_offsets_are_removed_for_a_deleted_topic_but_kept_for_a_recreated_one(
    committed_for: bytes, deleted: bytes, left: int
) -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(1, topic_id=committed_for))
    forget(coordinator, deleted)
    assert coordinator.ask(fetches(("t", 0), topic_id=ZERO))[0].offset == left


def test_offsets_of_a_deleted_topic_are_deleted_in_every_group() -> None:
    coordinator = Coordinator()
    for group in (f"g{at:03}" for at in range(300)):
        coordinator.ask(commits(1, group=group))
        coordinator.ask(commits(1, group=group, topic="u"))
    pending(coordinator, producer_id=9, offset=5, group="g007")
    forget(coordinator, TOPIC_ID)
    coordinator.advance(0)
    assert {
        each.topic
        for group in coordinator.state.offsets.sorted_items()
        for each, _ in group[1].sorted_items()
    } == {"u"}
    assert len(coordinator.state.pending) == 0


def test_deleting_a_group_with_one_offset_writes_two_tombstones() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(1))
    assert coordinator.state.groups["g"] == GroupMetadata()
    delete_group(coordinator)
    assert [value for _, value in coordinator.log[1:]] == [None, None]
