"""Tests for OffsetCommit: which clients may commit, what is stored, and the limits that apply."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.types.classic import ClassicGroupState
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.coordinator import AnyCommand, Coordinator
from tests.server.core.groups.members import TOPIC_ID, a_member, a_stable_group, commits, fetches, joins

DONE = (ErrorCode.NONE,)
AT = TopicPartition("t", 0)


def test_a_commit_from_a_non_member_creates_the_group() -> None:
    coordinator = Coordinator()
    assert coordinator.ask(commits(5)) == DONE
    group = coordinator.group()
    assert (group.state, group.protocol_type) == (ClassicGroupState.EMPTY, None)


def test_a_simple_group_writes_only_offset_records() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(5))
    assert len(coordinator.log) == 1
    assert coordinator.reload().ask(fetches())[0].offset == 5


@pytest.mark.parametrize(
    ("version", "refusal"),
    [
        (8, CommandRefused(ErrorCode.ILLEGAL_GENERATION)),
        (9, CommandRefused(ErrorCode.GROUP_ID_NOT_FOUND, "Group g not found.")),
    ],
)
def test_a_member_cannot_commit_to_an_unknown_group(version: int, refusal: CommandRefused) -> None:
    coordinator = Coordinator()
    assert coordinator.ask(commits(member_id="a", generation=3, version=version)) == refusal
    assert "g" not in coordinator.state.groups


@pytest.mark.parametrize(
    ("ask", "error"),
    [
        (commits(), ErrorCode.UNKNOWN_MEMBER_ID),
        (commits(member_id="a"), ErrorCode.ILLEGAL_GENERATION),
        (commits(member_id="a", generation=0), ErrorCode.ILLEGAL_GENERATION),
        (commits(member_id="a", generation=2), ErrorCode.ILLEGAL_GENERATION),
        (commits(member_id="ghost", generation=1), ErrorCode.UNKNOWN_MEMBER_ID),
        (commits(generation=1), ErrorCode.UNKNOWN_MEMBER_ID),
    ],
    ids=["outsider", "no-generation", "older", "newer", "stranger", "nameless"],
)
def test_only_current_generation_members_can_commit_to_a_non_empty_group(
    ask: AnyCommand, error: ErrorCode
) -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert coordinator.ask(ask) == CommandRefused(error)
    assert coordinator.ask(fetches())[0].offset == -1


def test_a_member_can_commit_while_the_group_rebalances() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    a_member(coordinator, "b")
    assert coordinator.ask(commits(9, member_id="a", generation=1)) == DONE


def test_a_member_without_an_assignment_cannot_commit() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(joins("a"))
    assert coordinator.ask(commits(member_id="a", generation=2)) == CommandRefused(
        ErrorCode.REBALANCE_IN_PROGRESS
    )


def test_a_commit_from_an_older_generation_changes_nothing() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(commits(50, member_id="a", generation=1))
    coordinator.ask(joins("a"))
    assert coordinator.ask(commits(10, member_id="a", generation=1)) == CommandRefused(
        ErrorCode.ILLEGAL_GENERATION
    )
    assert coordinator.ask(fetches())[0].offset == 50


def test_any_client_may_reset_the_offsets_of_an_empty_group() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(commits(50, member_id="a", generation=1))
    coordinator.advance(10_000)
    assert coordinator.ask(commits(0)) == DONE
    assert coordinator.ask(fetches())[0].offset == 0


def test_all_fields_of_a_commit_are_stored() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(7, metadata="note"))
    committed = coordinator.state.offsets_of("g")[AT]
    assert committed.offset == 7
    assert committed.leader_epoch == 5
    assert committed.metadata == "note"
    assert committed.committed_at_ms == coordinator.now.wall_ms
    assert committed.expires_at_ms == -1
    assert committed.topic_id == TOPIC_ID


def test_missing_metadata_is_stored_as_empty() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(metadata=None))
    assert coordinator.ask(fetches())[0].metadata == ""


@pytest.mark.parametrize(
    ("metadata", "error"),
    [
        ("x" * 8, ErrorCode.NONE),
        ("x" * 9, ErrorCode.OFFSET_METADATA_TOO_LARGE),
        ("é" * 8, ErrorCode.NONE),
        ("😀" * 4, ErrorCode.NONE),
        ("😀" * 4 + "x", ErrorCode.OFFSET_METADATA_TOO_LARGE),
        ("😀" * 5, ErrorCode.OFFSET_METADATA_TOO_LARGE),
    ],
)
def test_metadata_length_is_measured_as_in_java(metadata: str, error: ErrorCode) -> None:
    coordinator = Coordinator(GroupsConfig(offset_metadata_max_bytes=8))
    assert coordinator.ask(commits(metadata=metadata)) == (error,)
    assert len(coordinator.log) == (error is ErrorCode.NONE)


@pytest.mark.parametrize(("retention_ms", "expires_at_ms"), [(2**63 - 1, 2**63 - 1), (-(2**63), 0)])
def test_a_very_long_retention_is_capped_at_the_maximum_timestamp(
    retention_ms: int, expires_at_ms: int
) -> None:
    coordinator = Coordinator()
    assert coordinator.ask(commits(retention_ms=retention_ms, version=4)) == DONE
    assert coordinator.reload().state.offsets_of("g")[AT].expires_at_ms == expires_at_ms


def test_a_retention_set_by_the_client_is_stored_in_the_old_format() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits(retention_ms=1_000, version=4))
    committed = coordinator.reload().state.offsets_of("g")[AT]
    assert committed.expires_at_ms == coordinator.now.wall_ms + 1_000
    assert committed.leader_epoch == -1, "the old format has no field for it"
