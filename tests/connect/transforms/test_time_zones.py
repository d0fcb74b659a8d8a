"""Tests that `TimestampConverter` asks for a time zone exactly when a value needs one."""

from datetime import UTC, date, datetime, time

import pytest

from ottla.connect import ConnectError, DataError, Record
from ottla.connect.transforms.timestamp_converter import TimestampConverter

LOCAL = "dd/MM/yyyy HH:mm"
EVENING = datetime(2026, 2, 11, 20, 30, tzinfo=UTC)
"""21:30 in Madrid."""
NIGHT = datetime(2026, 2, 11, 23, 30, tzinfo=UTC)


def convert(value, target, pattern="", **settings):
    converter = TimestampConverter(target_type=target, format=pattern, **settings)
    return converter.apply(Record(topic="t", value=value)).value


@pytest.mark.parametrize(
    ("value", "target", "pattern", "in_madrid"),
    [
        ("11/02/2026 21:30", "Timestamp", LOCAL, EVENING),
        ("11/02/2026 21:30", "unix", LOCAL, int(EVENING.timestamp()) * 1000),
        (datetime(2026, 2, 11, 21, 30), "Timestamp", "", EVENING),  # noqa: DTZ001
        (date(2026, 2, 12), "Timestamp", "", datetime(2026, 2, 11, 23, tzinfo=UTC)),
        (EVENING, "string", LOCAL, "11/02/2026 21:30"),
        (EVENING, "Time", "", time(21, 30)),
        (NIGHT, "Date", "", date(2026, 2, 12)),
        ("12/02/2026 00:30 +0100", "Date", f"{LOCAL} Z", date(2026, 2, 12)),
    ],
)
def test_a_conversion_between_a_local_time_and_an_instant_needs_the_zone(value, target, pattern, in_madrid):
    assert convert(value, target, pattern, timezone="Europe/Madrid") == in_madrid
    with pytest.raises(ConnectError, match="Set timezone") as error:
        convert(value, target, pattern)
    assert not isinstance(error.value, DataError), "no error policy may skip every record"


@pytest.mark.parametrize("zone", [{}, {"timezone": "Asia/Tokyo"}])
@pytest.mark.parametrize(
    ("value", "target", "pattern", "expected"),
    [
        (None, "Timestamp", LOCAL, None),
        ("17/05/1980", "Date", "dd/MM/yyyy", date(1980, 5, 17)),
        (date(1980, 5, 17), "string", "dd/MM/yyyy", "17/05/1980"),
        ("21:30", "Time", "HH:mm", time(21, 30)),
        (time(0, 0, 1), "unix", "", 1000),
        ("11/02/2026 21:30 +0100", "Timestamp", f"{LOCAL} Z", EVENING),
        ("2026-02-11T20:30Z", "Timestamp", "yyyy-MM-dd'T'HH:mm'Z'", EVENING),
        (EVENING, "string", "yyyy-MM-dd'T'HH:mm'Z'", "2026-02-11T20:30Z"),
        (int(EVENING.timestamp()) * 1000, "Timestamp", "", EVENING),
    ],
)
def test_other_conversions_ignore_the_zone(value, target, pattern, expected, zone):
    assert convert(value, target, pattern, **zone) == expected


def test_a_format_with_an_offset_is_written_in_the_zone_or_else_in_utc():
    assert convert(EVENING, "string", "HH:mm Z") == "20:30 +0000"
    assert convert(EVENING, "string", "HH:mm Z", timezone="Europe/Madrid") == "21:30 +0100"


def test_a_local_time_that_does_not_exist_is_an_invalid_record():
    with pytest.raises(DataError, match="doesn't exist"):
        convert("29/03/2026 02:30", "Timestamp", LOCAL, timezone="Europe/Madrid")
