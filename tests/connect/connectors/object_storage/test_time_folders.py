from datetime import UTC, date, datetime
from zoneinfo import ZoneInfo

import pytest

from ottla.connect import DataError
from ottla.connect.connectors.object_storage.time_folders import TimeFolders, check_pattern, time_in_field

HOUR_MS = 3_600_000


@pytest.mark.parametrize(
    ("time", "duration_ms", "zone", "folder"),
    [
        ("2026-01-02T03:59Z", HOUR_MS // 4, "UTC", "d=2026-01-02/0345"),
        ("2026-01-02T23:30Z", 24 * HOUR_MS, "Europe/Madrid", "d=2026-01-03/0000"),
        ("2026-03-29T21:59Z", 24 * HOUR_MS, "Europe/Madrid", "d=2026-03-29/0000"),
        ("2026-03-29T22:00Z", 24 * HOUR_MS, "Europe/Madrid", "d=2026-03-30/0000"),
        ("2026-01-02T03:40Z", HOUR_MS, "Asia/Kolkata", "d=2026-01-02/0900"),
        ("1969-12-31T23:59Z", HOUR_MS, "UTC", "d=1969-12-31/2300"),
    ],
)
def test_directory_periods_use_the_configured_time_zone(
    time: str, duration_ms: int, zone: str, folder: str
) -> None:
    folders = TimeFolders("'d'=YYYY-MM-dd/HHmm", duration_ms, ZoneInfo(zone))
    assert folders.folder(time_in_field({"t": time}, "t")) == folder


@pytest.mark.parametrize("time_ms", [2**63, -(2**50), 10**400])
def test_an_out_of_range_time_is_invalid(time_ms: int) -> None:
    with pytest.raises(DataError):
        TimeFolders("YYYY", HOUR_MS, UTC).folder(time_ms)


@pytest.mark.parametrize("pattern", ["", "year=YYYY", "MMMM", "../YYYY", "YYYY//MM", "'open"])
def test_a_pattern_that_yields_an_unsafe_directory_is_rejected(pattern: str) -> None:
    with pytest.raises(ValueError, match="letters"):
        check_pattern(pattern)


@pytest.mark.parametrize("pattern", ["'Y'=YYYY/mm/dd/HH/mm", "'Y'=YYYY/MM/dd/HH/MM"])
def test_a_pattern_that_mixes_up_months_and_minutes_is_rejected(pattern: str) -> None:
    with pytest.raises(ValueError, match="Did you mean \"'Y'=yyyy/MM/dd/HH/mm\""):
        check_pattern(pattern)
    check_pattern("'Y'=YYYY/MM/dd/HH/mm")


@pytest.mark.parametrize(
    "time",
    [86_400_000, "1970-01-02", "1970-01-02T01:00+01:00", date(1970, 1, 2), datetime(1970, 1, 2, tzinfo=UTC)],
)
def test_a_field_may_use_any_supported_time_format(time: object) -> None:
    assert time_in_field({"visit": {"start": time}}, "visit.start") == 86_400_000


@pytest.mark.parametrize("value", [{}, [], "text", {"t": None}, {"t": True}, {"t": "private"}])
def test_a_value_without_a_time_is_invalid(value: object) -> None:
    with pytest.raises(DataError, match="The field t must contain"):
        time_in_field(value, "t")


@pytest.mark.parametrize(
    ("number", "logical_type"),
    [(0, ""), (-5_000_000_000, ""), (40_000_000_000, "int64"), (1_767_323_045, "instant-ms")],
)
def test_milliseconds_near_1970_are_not_mistaken_for_seconds(number: int, logical_type: str) -> None:
    assert time_in_field({"t": number}, "t", logical_type) == number
