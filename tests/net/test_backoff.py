"""Tests for exponential back-off with Kafka's jitter."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.host.entropy import SystemEntropy
from ottla.net.backoff import Backoff
from tests.support.fixed_jitter import FixedJitter


@pytest.mark.parametrize(
    ("jitter", "delays_ms"),
    [
        (0, [100, 200, 400, 800, 1000, 1000]),
        (-1, [80, 160, 320, 640, 800, 800]),
        (1, [120, 240, 480, 960, 1000, 1000]),
    ],
)
def test_delays_double_with_20_percent_jitter(jitter: float, delays_ms: list[int]) -> None:
    backoff = Backoff(100, 1000)
    assert [backoff.delay_ms(failures, FixedJitter(jitter)) for failures in range(1, 7)] == delays_ms


def test_a_delay_can_be_returned_in_seconds() -> None:
    assert Backoff(100, 1000).delay_s(2, FixedJitter(1)) == 0.24


@pytest.mark.parametrize("max_ms", [100, 30, 0])
def test_the_delay_is_constant_if_the_maximum_is_not_above_the_initial_delay(max_ms: int) -> None:
    backoff = Backoff(100, max_ms)
    assert {backoff.delay_ms(failures, FixedJitter(-1)) for failures in (1, 2, 50)} == {max_ms}


@given(st.integers(1, 10_000), st.integers(1, 100_000), st.integers(1, 10**9), st.floats(-1, 1))
def test_a_delay_is_positive_and_at_most_the_maximum(
    initial_ms: int, max_ms: int, failures: int, jitter: float
) -> None:
    assert 0 < Backoff(initial_ms, max_ms).delay_ms(failures, FixedJitter(jitter)) <= max_ms


def test_delays_spread_over_the_whole_range() -> None:
    delays_ms = [Backoff(100, 1000).delay_ms(1, SystemEntropy()) for _ in range(1000)]
    assert 80 <= min(delays_ms) < 85
    assert 115 < max(delays_ms) <= 120
