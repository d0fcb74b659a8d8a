"""Tests for share group settings: per-group overrides within the broker's limits."""

import pytest

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.shares.config import DeliverySettings, Limits, ShareGroupSettings, SharesConfig
from ottla.server.core.shares.sessions import ShareSessions

CONFIG = SharesConfig(
    record_lock_duration_ms=Limits(30, 10, 50),
    delivery_count_limit=Limits(4, 3, 6),
    partition_max_record_locks=Limits(200, 100, 300),
)


def test_a_group_inherits_the_broker_settings_by_default() -> None:
    expected = ShareGroupSettings(DeliverySettings(30, 4, 200), "earliest", read_committed=True)
    assert ShareGroupSettings.of(CONFIG, {}) == expected


def test_a_group_can_override_the_broker_settings() -> None:
    overrides = {
        "share.record.lock.duration.ms": "20",
        "share.delivery.count.limit": "5",
        "share.partition.max.record.locks": "150",
        "share.renew.acknowledge.enable": "false",
        "share.auto.offset.reset": "latest",
        "share.isolation.level": "read_uncommitted",
    }
    delivery = DeliverySettings(20, 5, 150, renew_acknowledge_enable=False)
    expected = ShareGroupSettings(delivery, "latest", read_committed=False)
    assert ShareGroupSettings.of(CONFIG, overrides) == expected


def test_a_dead_letter_queue_requires_cluster_support() -> None:
    overrides = {
        "errors.deadletterqueue.topic.name": "dlq.g",
        "errors.deadletterqueue.copy.record.enable": "true",
    }
    settings = ShareGroupSettings.of(CONFIG, overrides, supports_dead_letters=True)
    assert (settings.dead_letter_topic, settings.copies_dead_letters) == ("dlq.g", True)
    assert settings.delivery.has_dead_letter_queue
    assert not ShareGroupSettings.of(CONFIG, overrides).delivery.has_dead_letter_queue


def test_settings_are_clamped_to_the_broker_limits() -> None:
    names = "share.record.lock.duration.ms", "share.delivery.count.limit", "share.partition.max.record.locks"
    assert ShareGroupSettings.of(CONFIG, dict.fromkeys(names, "1")).delivery[:3] == (10, 3, 100)
    assert ShareGroupSettings.of(CONFIG, dict.fromkeys(names, "999")).delivery[:3] == (50, 6, 300)


def test_the_number_of_sessions_is_limited() -> None:
    sessions = ShareSessions(1)
    sessions.open("g", "ann", [])
    sessions.open("g", "ann", [])
    with pytest.raises(ApiError) as refusal:
        sessions.open("g", "bob", [])
    assert refusal.value.code is ErrorCode.SHARE_SESSION_LIMIT_REACHED
    assert sessions.close(sessions.find("g", "ann", 1))
    sessions.open("g", "bob", [])


def test_requests_in_a_session_must_use_consecutive_epochs() -> None:
    sessions = ShareSessions(10)
    session = sessions.open("g", "ann", [])
    for epoch in (1, 2):
        assert sessions.find("g", "ann", epoch) is session
    with pytest.raises(ApiError) as refusal:
        sessions.find("g", "ann", 2)
    assert refusal.value.code is ErrorCode.INVALID_SHARE_SESSION_EPOCH
    with pytest.raises(ApiError) as unknown:
        sessions.find("g", "bob", 1)
    assert unknown.value.code is ErrorCode.SHARE_SESSION_NOT_FOUND
