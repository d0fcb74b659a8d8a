"""Tests for the expiry of offsets and of groups without offsets (KIP-211)."""

from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.types.classic import Protocol
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_member, a_stable_group, beats, commits, fetches, syncs
from tests.server.core.groups.transactions import pending

MINUTE = 60_000
CONFIG = GroupsConfig(offsets_retention_minutes=60, offsets_retention_check_interval_ms=10 * MINUTE)
LONG = 30 * MINUTE


def loaded() -> Coordinator:
    """Return a loaded coordinator, whose expiry runs."""
    return Coordinator(CONFIG).reload()


def stay(coordinator: Coordinator, minutes: int, *names: str, generation: int = 1) -> None:
    """Let time pass while the members send heartbeats."""
    for _ in range(minutes // 10):
        coordinator.advance(10 * MINUTE)
        for name in names:
            coordinator.ask(beats(name, generation))


def test_offsets_of_a_simple_group_expire_after_the_retention_period() -> None:
    coordinator = loaded()
    coordinator.ask(commits(1))
    coordinator.advance(30 * MINUTE)
    coordinator.ask(commits(1, partition=1))
    coordinator.advance(30 * MINUTE)
    assert [each.offset for each in coordinator.ask(fetches(("t", 0), ("t", 1)))] == [-1, 1]
    coordinator.advance(30 * MINUTE)
    assert "g" not in coordinator.state.groups


def test_offsets_of_subscribed_topics_do_not_expire() -> None:
    coordinator = loaded()
    a_stable_group(coordinator, "a", session_ms=LONG)
    for topic in ("t", "u"):
        coordinator.ask(commits(1, topic=topic, member_id="a", generation=1))
    stay(coordinator, 70, "a")
    assert [each.offset for each in coordinator.ask(fetches(("t", 0), ("u", 0)))] == [1, -1]


def test_offsets_do_not_expire_while_the_group_has_non_consumer_members() -> None:
    coordinator = loaded()
    a_member(coordinator, "w", protocol_type="connect", protocols=(Protocol("p", b""),), session_ms=LONG)
    coordinator.advance(3_000)
    coordinator.ask(syncs("w", 1, {}, protocol_type="connect", protocol="p"))
    coordinator.ask(commits(1, member_id="w", generation=1))
    stay(coordinator, 70, "w")
    assert coordinator.ask(fetches())[0].offset == 1


def test_offsets_do_not_expire_during_a_rebalance() -> None:
    coordinator = loaded()
    a_stable_group(coordinator, "a", session_ms=LONG, rebalance_ms=1_000 * MINUTE)
    coordinator.ask(commits(1, topic="u", member_id="a", generation=1))
    a_member(coordinator, "b")
    stay(coordinator, 70, "a")
    assert coordinator.ask(fetches(("u", 0)))[0].offset == 1


def test_the_retention_period_starts_when_the_last_member_leaves() -> None:
    coordinator = loaded()
    a_stable_group(coordinator, "a", session_ms=LONG)
    coordinator.ask(commits(1, member_id="a", generation=1))
    stay(coordinator, 50, "a")
    coordinator.advance(LONG)  # the session ends
    coordinator.advance(50 * MINUTE)
    assert coordinator.ask(fetches())[0].offset == 1, "130 minutes old, but only 50 without members"
    coordinator.advance(20 * MINUTE)
    assert coordinator.ask(fetches())[0].offset == -1
    assert "g" not in coordinator.state.groups


def test_a_reloaded_group_remembers_when_its_last_member_left() -> None:
    coordinator = loaded()
    a_stable_group(coordinator, "a")
    coordinator.ask(commits(1, member_id="a", generation=1))
    coordinator.advance(30 * MINUTE)
    other = coordinator.reload()
    other.advance(20 * MINUTE)
    assert other.ask(fetches())[0].offset == 1
    other.advance(20 * MINUTE)
    assert other.ask(fetches())[0].offset == -1


def test_an_expiry_set_by_the_client_overrides_the_broker_retention() -> None:
    coordinator = loaded()
    coordinator.ask(commits(1, retention_ms=5 * MINUTE, version=4))
    coordinator.ask(commits(1, retention_ms=500 * MINUTE, version=4, partition=1))
    coordinator.advance(10 * MINUTE)
    assert [each.offset for each in coordinator.ask(fetches(("t", 0), ("t", 1)))] == [-1, 1]
    coordinator.advance(400 * MINUTE)
    assert coordinator.ask(fetches(("t", 1)))[0].offset == 1


def test_offsets_with_a_pending_commit_do_not_expire() -> None:
    coordinator = loaded()
    coordinator.ask(commits(1))
    coordinator.ask(commits(1, partition=1))
    pending(coordinator, producer_id=9, offset=5)
    coordinator.advance(70 * MINUTE)
    assert [each.offset for each in coordinator.ask(fetches(("t", 0), ("t", 1)))] == [1, -1]
    assert "g" in coordinator.state.groups


def test_an_empty_group_without_offsets_is_deleted_at_the_next_check() -> None:
    coordinator = loaded()
    a_stable_group(coordinator, "a")
    coordinator.advance(10 * MINUTE)
    assert "g" not in coordinator.state.groups
    assert coordinator.log[-1][1] is None


def test_a_group_with_members_is_kept_even_without_offsets() -> None:
    coordinator = loaded()
    a_stable_group(coordinator, "a", session_ms=LONG)
    stay(coordinator, 30, "a")
    assert "g" in coordinator.state.groups


def test_many_groups_are_checked_in_small_steps() -> None:
    coordinator = loaded()
    for at in range(450):
        coordinator.ask(commits(1, group=f"g{at:03}"))
    coordinator.advance(59 * MINUTE)
    batches = len(coordinator.batches)
    coordinator.advance(MINUTE)
    assert len(coordinator.state.groups) == 0
    assert len(coordinator.batches) - batches == 3
