"""Tests for consumer group settings: broker defaults and per-group overrides."""

from dataclasses import replace

import pytest

from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.server.core.groups.config import GroupSetting
from ottla.server.core.metadata.replay import apply
from tests.server.core.groups.consumers import consumer_group, heartbeat, join, partitions, with_topics
from tests.server.core.groups.coordinator import Coordinator


@pytest.fixture
def coordinator() -> Coordinator:
    return Coordinator(image=with_topics(t=4, u=1))


def override(coordinator: Coordinator, **values: int) -> None:
    for name, value in values.items():
        record = ConfigRecord(
            resource_type=ConfigResourceType.GROUP,
            resource_name="g",
            name=f"consumer.{name.replace('_', '.')}",
            value=str(value),
        )
        coordinator.image = apply(coordinator.image, record)


def test_a_group_config_overrides_the_broker_settings(coordinator: Coordinator) -> None:
    override(coordinator, heartbeat_interval_ms=7_000, session_timeout_ms=50_000, assignment_interval_ms=0)
    assert coordinator.ask(join("a")).interval_ms == 7_000
    coordinator.ask(join("b"))
    assert consumer_group(coordinator).target_epoch == 3, "a new target need not wait"
    coordinator.advance(49_000)
    assert len(consumer_group(coordinator).members) == 2
    coordinator.advance(1_000)
    assert consumer_group(coordinator).is_empty


def test_overrides_are_clamped_to_the_broker_limits() -> None:
    setting = GroupSetting("consumer.session.timeout.ms", default=5, lowest=4, highest=6)
    assert [setting.value(override) for override in (None, "1", "4", "6", "9")] == [5, 4, 4, 6, 6]


def test_assignments_are_not_delayed_when_the_clock_jumps_back(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.now = coordinator.now._replace(wall_ms=coordinator.now.wall_ms - 3_600_000)
    coordinator.ask(join("b"))
    assert len(coordinator.ask(heartbeat("a", 2)).assignment) == 2


def test_assignments_are_computed_once_per_interval(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.ask(join("b"))
    assert consumer_group(coordinator).state_name == "Assigning"
    coordinator.advance(1_000)
    coordinator.ask(heartbeat("b", 2))
    assert consumer_group(coordinator).state_name == "Reconciling"


def test_the_first_assignor_is_the_default(coordinator: Coordinator) -> None:
    consumers = replace(
        coordinator.config.group_consumer, assignors=("range", "uniform"), assignment_interval_ms=NEVER_WAIT
    )
    coordinator.config = replace(coordinator.config, group_consumer=consumers)
    coordinator.ask(join("a", "t", "u"))
    coordinator.ask(join("b", "t", "u"))
    assert consumer_group(coordinator).target("a") == partitions("t", 0, 1) | partitions("u", 0)


NEVER_WAIT = GroupSetting("consumer.assignment.interval.ms", 0, 0, 0)


def test_a_full_group_accepts_only_existing_members(coordinator: Coordinator) -> None:
    consumers = replace(coordinator.config.group_consumer, max_size=1)
    coordinator.config = replace(coordinator.config, group_consumer=consumers)
    coordinator.ask(join("a"))
    assert coordinator.ask(join("b")).error is ErrorCode.GROUP_MAX_SIZE_REACHED
    assert coordinator.ask(join("a")).member_epoch == 2
