from datetime import datetime, timedelta

import pytest
from hypothesis import given, strategies

from ottla.connect import ConnectError
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress, KeyPart, from_debezium
from ottla.connect.connectors.postgres.values import text_format
from ottla.connect.connectors.postgres.values.pgoutput import parse_copy_row
from ottla.connect.values.debezium import EPOCH


@given(strategies.datetimes())
def test_a_timestamp_is_converted_to_microseconds(moment: datetime) -> None:
    expected = (moment - EPOCH) // timedelta.resolution
    assert text_format.parse_timestamp_us(str(moment)) == expected
    assert (
        text_format.days(str(moment.date())) * text_format.DAY_US
        + text_format.parse_time_us(str(moment.time()))
        == expected
    )


def test_years_outside_the_python_range_are_supported() -> None:
    assert text_format.days("0001-12-31 BC") == text_format.days("0001-01-01") - 1
    assert (
        text_format.parse_timestamp_us("10000-01-01 00:00:00")
        == (text_format.days("9999-12-31") + 1) * text_format.DAY_US
    )
    assert text_format.to_iso_zoned_timestamp("0002-01-01 00:00:00+00 BC", 0) == "-0001-01-01T00:00:00Z"


def test_a_zoned_time_is_converted_to_utc() -> None:
    assert text_format.to_iso_zoned_time("00:10:00+05:30") == "18:40:00Z"


def test_an_array_distinguishes_null_from_the_string_null() -> None:
    assert text_format.array(r'[0:3]={NULL,"NULL","","a\\\",}"}', str) == [None, "NULL", "", 'a\\",}']


def test_a_copy_row_distinguishes_null_from_an_escaped_null_marker() -> None:
    assert parse_copy_row(b"\\N\t\\\\N\t\ta\\tb\n") == [None, "\\N", "", "a\tb"]


def test_an_offset_survives_a_round_trip() -> None:
    progress = CaptureProgress(7, 2, 16_400, (KeyPart("1 N 0", "id", "5"),))
    assert CaptureProgress.of(progress.offset()) == progress


@pytest.mark.parametrize(
    "offset", [{}, {"position": "0/7"}, {"position": -1}, {"position": 1, "_last_key": "["}]
)
def test_an_invalid_offset_is_rejected(offset: dict[str, object]) -> None:
    with pytest.raises(ConnectError):
        CaptureProgress.of(offset)


def test_a_debezium_offset_resumes_at_the_slot_position() -> None:
    assert from_debezium({"lsn": 9}, 7) == CaptureProgress(7)
    assert from_debezium({"lsn": 9, "snapshot": "INITIAL"}, 7) == CaptureProgress(7, table_oid=0)
