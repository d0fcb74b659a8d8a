"""Tests for replication throttles, which measure their rate over time windows."""

from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.throttle import Throttle, create_throttles, is_throttled


def test_a_throttle_stays_exceeded_until_its_windows_expire() -> None:
    throttle = Throttle(windows=3, window_ms=1_000)
    throttle.bytes_per_s = 100
    throttle.record(150, 0)
    assert throttle.is_exceeded(999)
    assert not throttle.is_exceeded(1_500)
    throttle.record(350, 1_500)
    assert throttle.is_exceeded(2_999)
    assert not throttle.is_exceeded(4_500)


def test_nothing_is_throttled_without_a_limit() -> None:
    throttle = Throttle(windows=1, window_ms=1)
    throttle.record(2**40, 0)
    assert not throttle.is_exceeded(0)


def test_a_throttle_without_a_limit_keeps_only_its_latest_windows() -> None:
    throttle = Throttle(windows=3, window_ms=1_000)
    for second in range(10):
        throttle.record(1, second * 1_000)
    assert len(throttle._samples) == 3


def test_a_topic_can_throttle_individual_replicas_or_all_replicas() -> None:
    some, all_ = frozenset({"0:1", "3:2"}), frozenset({"*"})
    assert [is_throttled(some, partition, 1) for partition in (0, 3)] == [True, False]
    assert is_throttled(all_, 7, 7)
    assert not is_throttled(frozenset(), 0, 1)


def test_moves_between_directories_use_separate_rate_windows() -> None:
    config = ReplicationConfig(
        alter_log_dirs_replication_quota_window_num=2,
        alter_log_dirs_replication_quota_window_size_seconds=3,
    )
    directories = create_throttles(config).directories
    directories.bytes_per_s = 1
    directories.record(100, 0)
    assert directories.is_exceeded(5_999)
    assert not directories.is_exceeded(6_000)
