"""Tests for rate measurement. The expected values follow Kafka's `Rate` and `TokenBucket`."""

import pytest

from ottla.server.core.quotas.rate import Rate, TokenBucket, Windows

WINDOWS = Windows(11, 1_000)


def test_a_client_may_burst_ten_seconds_worth_of_quota() -> None:
    rate = Rate(WINDOWS)
    rate.record(1_000, 0)
    assert rate.throttle_ms(100, 0) == 0


def test_a_client_waits_until_its_rate_is_below_the_limit() -> None:
    rate = Rate(WINDOWS)
    rate.record(1_500, 0)
    assert rate.throttle_ms(100, 0) == 5_000


def test_steady_usage_below_the_limit_is_never_throttled() -> None:
    rate = Rate(WINDOWS)
    for second in range(100):
        rate.record(90, 1_000 * second)
        assert rate.throttle_ms(100, 1_000 * second) == 0


def test_steady_usage_above_the_limit_is_throttled_proportionally() -> None:
    rate, now_ms = Rate(WINDOWS), 0
    for _ in range(1_000):
        rate.record(100, now_ms)
        now_ms += 500 + rate.throttle_ms(100, now_ms)
    assert 1_000 * 100 / (now_ms / 1_000) == pytest.approx(100, rel=0.05)


def test_old_usage_is_forgotten() -> None:
    rate = Rate(WINDOWS)
    rate.record(10_000, 0)
    assert rate.throttle_ms(100, 12_000) == 0


def test_refunded_usage_does_not_count() -> None:
    rate = Rate(WINDOWS)
    rate.record(5_000, 0)
    rate.record(-5_000, 0)
    assert rate.throttle_ms(100, 0) == 0


def test_a_token_bucket_can_be_overdrawn_once() -> None:
    bucket = TokenBucket(WINDOWS)
    bucket.take(60, 5, now_ms=0)  # 11 s at 5 per second are 55
    assert bucket.throttle_ms(5, now_ms=0) == 1_000
    assert bucket.throttle_ms(5, now_ms=1_000) == 0


def test_the_throttle_time_is_capped_to_fit_in_a_response() -> None:
    rate, bucket = Rate(WINDOWS), TokenBucket(WINDOWS)
    rate.record(3_000_000, 0)
    bucket.take(10_000, 0.001, 0)
    assert rate.throttle_ms(1, 0) == bucket.throttle_ms(0.001, 0) == 2**31 - 1
