"""Tests for the durations that users enter."""

import pytest

from ottla.overview.records.scanning.times import parse_time
from ottla.overview.units import parse_duration, to_base_unit


@pytest.mark.parametrize(
    ("text", "duration_ms"), [("30d", 2_592_000_000), ("15 min", 900_000), ("1.5s", 1_500)]
)
def test_options_and_settings_accept_the_same_durations(text: str, duration_ms: int) -> None:
    assert parse_duration(text) == int(to_base_unit("retention.ms", text)) == duration_ms


def test_m_means_minutes_only_for_a_time_in_the_past() -> None:
    """With `--keep 6m`, somebody who means months would lose the backup's history."""
    assert parse_duration("6m") is None
    assert parse_time("6m", 400_000, None) == parse_time("6 m ago", 400_000, None) == 40_000
