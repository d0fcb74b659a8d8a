"""Tests that dates are parsed strictly, and that mistaken date formats are rejected."""

from datetime import UTC, date, datetime, timedelta
from random import Random
from typing import Any

import pytest

from ottla.connect import ConfigException, DataError, Record
from ottla.connect.transforms.timestamp_converter import TimestampConverter
from ottla.connect.transforms.timestamp_router import TimestampRouter


def converter(pattern: str, target: str = "Timestamp") -> TimestampConverter:
    return TimestampConverter.from_properties({"target.type": target, "format": pattern, "timezone": "UTC"})


def converted(pattern: str, value: Any, target: str = "Timestamp") -> Any:
    return converter(pattern, target).apply(Record(topic="t", value=value)).value


@pytest.mark.parametrize(
    ("pattern", "text", "reason"),
    [
        ("dd/MM/yyyy", "17/05/80", "four digits"),
        ("dd/MM/yyyy", "17/05/198", "four digits"),
        ("dd/MM/yyyy", "17/05/19800", "four digits"),
        ("dd/MM/yy", "17/05/198", "two or four digits"),
        ("dd/MM/yy", "17/05/8", "two or four digits"),
        ("dd/MM/yyyy", "05/17/1980", "month"),
        ("dd/dd/yyyy", "17/05/1980", "twice"),
        ("MM/LL/yyyy", "05/06/1980", "twice"),
        ("HH:mm (h a)", "21:30 (8 PM)", "twice"),
        ("dd/MM/yyyy", "00/05/1980", "day"),
        ("dd/MM/yyyy", "31/04/1980", "day"),
        ("dd/MM/yyyy", "29/02/1900", "day"),
        ("dd/MM/yyyy", "17/05/0000", "year"),
        ("dd/MM/yyyy", "-1/05/1980", ""),
        ("dd/MM/yyyy", "17/05/1980 21:30", "text after"),
        ("yyyy-MM-dd", "17-05-1980", "four digits"),
        ("yyyyMMdd", "1980111", ""),
        ("yyyyMMdd", "17051980", "month"),
        ("ddMMyy", "17051980", "text after"),
        ("yyyyMMddHHmm", "20260211213015", "text after"),
        ("yyyyMMddHHmmss", "20260211213015-0500", "text after"),
        ("yyyy-DDD", "2026-366", "day of the year"),
        ("YYYY-ww", "2026-54", "week"),
        ("EEE dd/MM/yyyy", "Mon 17/05/1980", "weekday"),
        ("YYYY-ww-u", "2026-07-8", "weekday"),
        ("yyyy MM F EEE", "2026 02 5 Mon", "week"),
        ("yyyy MM W EEE", "2026 02 6 Mon", "week"),
        ("HH:mm", "9:30 PM", "text after"),
        ("HH:mm", "21:30:45", "text after"),
        ("HH:mm a", "09:30 PM", "AM or PM"),
        ("HH:mm", "24:01", "hour"),
        ("HH:mm", "25:00", "hour"),
        ("kk:mm", "25:00", "hour"),
        ("hh:mm a", "13:30 PM", "hour"),
        ("KK:mm a", "12:30 PM", "hour"),
        ("HH:mm", "21:60", "minute"),
        ("HH:mm:ss", "21:30:61", "second"),
        ("HH:mm:ss:SSS", "21:30:15:1234", "text after"),
        ("HH:mmX", "21:30+0530", "text after"),
        ("HH:mmXXX", "21:30+24:00", ""),
        ("HH:mm z", "21:30 GMT+1", "text after"),
    ],
)
def test_a_value_that_does_not_fit_is_rejected_without_being_shown(
    pattern: str, text: str, reason: str
) -> None:
    with pytest.raises(DataError, match=f"does not match pattern .*{reason}") as raised:
        converted(pattern, text)
    assert not any(character.isdigit() for character in str(raised.value))


@pytest.mark.parametrize(
    ("pattern", "text", "expected"),
    [
        ("dd/MM/yyyy", "7/5/1980", "1980-05-07"),
        ("yyyy/MM/yyyy-MM-dd", "1980/05/1980-05-07", "1980-05-07"),
        ("HH:mm Z (z)", "21:30 +0100 (CET)", "1970-01-01T20:30"),
        ("HH:mm (h a)", "12:30 (12 PM)", "1970-01-01T12:30"),
        ("dd/MM/yyyy", " 17/05/1980  \r", "1980-05-17"),
        ("dd/MM/yyyy", "29/02/2000", "2000-02-29"),
        ("dd/MM/yyyy", "01/01/0001", "0001-01-01"),
        ("dd/MM/yyyy", "31/12/9999", "9999-12-31"),
        ("dd/MM/yy", "17/05/80", "1980-05-17"),
        ("dd/MM/yy", "17/05/26", "2026-05-17"),
        ("dd/MM/yy", "17/05/1930", "1930-05-17"),
        ("dd/MM/yyyy HH:mm", "31/12/2025 24:00", "2026-01-01"),
        ("EEE dd/MM/yyyy HH:mm", "Sat 17/05/1980 24:00", "1980-05-18"),
        ("dd/MM/yyyy kk:mm", "17/05/1980 24:30", "1980-05-17T00:30"),
        ("EEE MMM d HH:mm:ss zzz yyyy", "Wed May  7 00:30:00 CEST 1980", "1980-05-06T22:30"),
        ("d MMM yyyy", "7 JUNE 1980", "1980-06-07"),
        ("h:mm a", "12:30 am", "1970-01-01T00:30"),
        ("h:mm a", "12:30 PM", "1970-01-01T12:30"),
        ("HH:mm a", "21:30 PM", "1970-01-01T21:30"),
        ("Hmm", "930", "1970-01-01T09:30"),
        ("Hmm", "2130", "1970-01-01T21:30"),
        ("HH:mm:ss.S", "21:30:15.5", "1970-01-01T21:30:15.500"),
        ("HH:mm:ss,SSS", "21:30:15,25", "1970-01-01T21:30:15.250"),
        ("HH:mm:ss.SSS", "21:30:15.123456", "1970-01-01T21:30:15.123"),
        ("HHmmssSSSSSS", "213015123456", "1970-01-01T21:30:15.123"),
        ("HH:mm:ss:SSS", "21:30:15:025", "1970-01-01T21:30:15.025"),
    ],
)
def test_ordinary_values_are_read(pattern: str, text: str, expected: str) -> None:
    assert converted(pattern, text) == datetime.fromisoformat(expected).replace(tzinfo=UTC)


@pytest.mark.parametrize(
    "rest",
    [
        *(" 21:30", " 0:00:00", "T21:30:15.123Z", "T21", " 21:30:15+02", ", 9:30 p. m.", " 9 PM", " 213015"),
        *(" 21.30", " - 21:30 h", "-21.30.15.000000", " 21:30:15 CEST", " 21:30 GMT+01:00", "Z", "+02:00"),
    ],
)
def test_a_time_may_follow_a_value_that_becomes_a_date(rest: str) -> None:
    assert converted("yyyy-MM-dd", f"1980-05-17{rest}", "Date") == date(1980, 5, 17)


def test_a_value_that_becomes_a_date_may_have_a_more_precise_time_than_its_format() -> None:
    assert converted("dd/MM/yyyy HH:mm", "17/05/1980 21:30:15.5", "Date") == date(1980, 5, 17)


@pytest.mark.parametrize("rest", ["1", "?", " BC", " or 1981", " 1981", " - 1980-05-20", "-18", " 21:30 x y"])
def test_other_text_may_not_follow_a_value_that_becomes_a_date(rest: str) -> None:
    with pytest.raises(DataError, match="does not match"):
        converted("yyyy-MM-dd", f"1980-05-17{rest}", "Date")


@pytest.mark.parametrize(("pattern", "text"), [("ss.S", "15.005"), ("ss.SSSSSS", "15.005000"), ("S", "5")])
def test_a_fraction_of_a_second_is_written_as_a_decimal(pattern: str, text: str) -> None:
    assert converted(pattern, 15_005, "string") == text


MISTAKES = {
    "DD/MM/YYYY": "dd/MM/yyyy",
    "YYYY-MM-dd": "yyyy-MM-dd",
    "YYMM": "yyMM",
    "yyyy.ww": "YYYY.ww",
    "D MMMM yyyy": "d MMMM yyyy",
    "dd/mm/yyyy": "dd/MM/yyyy",
    "mm/dd/yy": "MM/dd/yy",
    "yyyymm": "yyyyMM",
    "dd-mmm-yyyy": "dd-MMM-yyyy",
    "dd/mm/aaaa": "dd/MM/yyyy",
    "DD/MM/AAAA": "dd/MM/yyyy",
    "uuuu-MM-dd": "yyyy-MM-dd",
    "ddd, dd MMM yyyy": "EEE, dd MMM yyyy",
    "yyyyddd": "yyyyDDD",
    "yyyyMd": "yyyyMMdd",
    "dd/mm/yyyy hh:mm": "dd/MM/yyyy HH:mm",
    "dd/mm/yyyy HH:MM": "dd/MM/yyyy HH:mm",
    "HH:MM dd/mm/yyyy": "HH:mm dd/MM/yyyy",
    "HH:mm mm/dd/yyyy": "HH:mm MM/dd/yyyy",
    "YYYYMMDDHHMMSS": "yyyyMMddHHmmss",
    "HH:MM": "HH:mm",
    "MM:SS": "mm:ss",
    "HH:ss": "HH:mm",
    "KK:mm": "HH:mm",
    "HH:mm:SS.SSS": "HH:mm:ss.SSS",
    "HH:mm:ss.ms": "HH:mm:ss.SSS",
    "HH:mm:ss.fff": "HH:mm:ss.SSS",
    "h:mm tt": "h:mm a",
    "YYYY-MM-DDThh:mm:ss.sss": "yyyy-MM-dd'T'HH:mm:ss.SSS",
    "DD-MON-YYYY HH24:MI:SS": "dd-MMM-yyyy HH:mm:ss",
    "yyyy-MM-dd HH24:mm": "yyyy-MM-dd HH:mm",
    "%d/%m/%Y": "dd/MM/yyyy",
    "%Y-%m-%dT%H:%M:%S.%f%z": "yyyy-MM-dd'T'HH:mm:ss.SSSSSSZ",
    "%-d %b %y %I:%M %p": "d MMM yy hh:mm a",
    "DD/MM/AA": "dd/MM/yy",
    "'Day' DD 'of' MM": "'Day' dd 'of' MM",
}


@pytest.mark.parametrize(("pattern", "meant"), MISTAKES.items())
def test_a_mistaken_format_is_rejected_with_the_one_that_was_probably_meant(pattern: str, meant: str) -> None:
    for create in (
        converter,
        lambda each: converter(each, "string"),
        lambda each: TimestampRouter.from_properties({"timestamp.format": each}),
    ):
        with pytest.raises(ConfigException) as raised:
            create(pattern)
        assert f'Did you mean "{meant}"?' in str(raised.value)
        create(meant)


@pytest.mark.parametrize(
    "pattern",
    [
        *("yyyy", "MM", "mm", "dd", "DDD", "HH", "ss", "SSS", "ww", "u", "a", "EEEE", "yyMM", "MM/yyyy"),
        *("mm:ss", "HH MM/dd/yyyy", "HH:mm MM/dd", "HH:mm:ss MMM d", "MMM d HH:mm yyyy", "yyyy-MM-dd a"),
        *("yyyy/MM/DDD", "yyyy-MM-ww", "yyyy-MM-dd-HH", "H'h'mm", "h a", "a h:mm", "yyyy-MM-dd '%d YYYY'"),
        *("yyyy年M月d日", "yyyyy.MMMMM.dd GGG hh:mm aaa", "K:mm a, z", "yyyy-MM-dd'T'HH:mm:ss'Z'", "Hmm"),
    ],
)
def test_a_format_in_real_use_is_accepted(pattern: str) -> None:
    assert converted(pattern, 0, "string")


@pytest.mark.parametrize(
    "pattern",
    [
        *("yyyyMMdd HHmmssSSS", "y-M-d H:m:s.S XXX", "yyyyDDD kk:mm:ss:SSS", "YYYY-'W'ww-u K:mm:ss.SSS a"),
        *("EEEE, d LLLL yyyy G h:mm:ss.SSSSSS a zzzz", "yyyy MM W E HH:mm:ss.SSSZ", "yyyy MMM F E H:m:s,SSS"),
    ],
)
def test_every_pattern_letter_reads_what_it_writes(pattern: str) -> None:
    write, read = converter(pattern, "string"), converter(pattern)
    random = Random(1)
    for _ in range(200):
        near_new_year = datetime(random.randrange(1900, 2100), 1, 1, tzinfo=UTC)
        at = near_new_year + timedelta(milliseconds=random.randrange(-(10**9), 10 ** random.choice([9, 11])))
        assert read.apply(write.apply(Record(topic="t", value=at))).value == at
