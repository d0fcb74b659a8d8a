"""Tests that numbers, times, UUIDs, patterns and map ordering behave as in Java."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.number import LONG, is_number, number
from ottla.cli.java.split import split
from ottla.cli.java.time import duration_ms, parse_date_time_ms
from ottla.cli.java.uuid import uuid_argument
from ottla.cli.tool_formats.bootstrap_list import bootstrap_error
from ottla.cli.tool_formats.topic_filter import IncludeList
from ottla.java.hash_order import hash_order, partition_hash, string_hash
from ottla.protocol.ids import TopicPartition


@pytest.mark.parametrize(
    ("text", "value"),
    [("", 0), ("a", 97), ("topic", 110546223), ("polygenelubricants", -(2**31)), ("😀", 1772899)],
)
def test_string_hashes_match_java(text: str, value: int) -> None:
    assert string_hash(text) == value


def test_keys_are_ordered_by_hash() -> None:
    assert hash_order(["banana", "apple", "cherry"]) == ["banana", "apple", "cherry"]
    names = [TopicPartition("t", index) for index in (2, 1, 0)]
    assert hash_order(names, partition_hash) == names


@given(st.lists(st.text(max_size=5), max_size=40))
def test_duplicate_keys_are_returned_once(keys: list[str]) -> None:
    assert sorted(hash_order(keys)) == sorted(set(keys))


def test_out_of_range_numbers_are_rejected() -> None:
    assert number("-2147483648") == -(2**31)
    assert number("+9223372036854775807", LONG) == 2**63 - 1
    assert not is_number("9223372036854775808", LONG)
    with pytest.raises(JavaException) as raised:
        number("2147483648")
    assert raised.value.thrown == "java.lang.NumberFormatException"


@pytest.mark.parametrize(
    ("text", "parts"),
    [("a,b", ["a", "b"]), ("a,,b,,", ["a", "", "b"]), ("", [""]), (",", []), (",a", ["", "a"])],
)
def test_trailing_empty_list_items_are_dropped(text: str, parts: list[str]) -> None:
    assert split(text, ",") == parts


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        ("1970-01-01T00:00:00.000", 0),
        ("1970-01-01T00:00:01.5Z", 1_500),
        ("2024-02-29T12:30:15.250+02:00", 1_709_202_615_250),
        ("2024-02-29T12:30:15.250-0230", 1_709_218_815_250),
    ],
)
def test_a_date_is_parsed_to_milliseconds(text: str, milliseconds: int) -> None:
    assert parse_date_time_ms(text) == milliseconds


@pytest.mark.parametrize(
    "text",
    [
        "2024-02-29",
        "24-02-29T00:00:00.000",
        "29-02-24T00:00:00.000",
        "2024-02-29T00:00:00.000+0190",
        "T",
        "2024-02-30T00:00:00.000",
        "xT",
        "2024-01-01T25:00:00.000",
        "2020-01-01T00:01:00.250000",
        "2020-01-01T00:01:00.1000",
        "2020-01-01T00:01:00",
    ],
)
def test_invalid_dates_are_rejected(text: str) -> None:
    with pytest.raises(JavaException) as raised:
        parse_date_time_ms(text)
    assert raised.value.thrown == "java.text.ParseException"


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        ("P1D", 86_400_000),
        ("PT1H30M", 5_400_000),
        ("P1DT0.250S", 86_400_250),
        ("-PT1S", -1_000),
        ("PT-0.5S", -500),
        ("pt2m", 120_000),
    ],
)
def test_a_duration_is_parsed_to_milliseconds(text: str, milliseconds: int) -> None:
    assert duration_ms(text) == milliseconds


@pytest.mark.parametrize("text", ["", "P", "PT", "1D", "P1", "P1DT"])
def test_invalid_durations_are_rejected(text: str) -> None:
    with pytest.raises(JavaException):
        duration_ms(text)


def test_an_invalid_uuid_is_rejected() -> None:
    assert len(uuid_argument("AAAAAAAAAAAAAAAAAAAAAQ")) == 16
    with pytest.raises(JavaException):
        uuid_argument("AAAAAAAAAAAAAAAAAAAAA!")


def test_a_topic_list_is_treated_as_a_pattern() -> None:
    include = IncludeList("'a.*, b'")
    assert include.regex == "a.*|b"
    assert [name for name in ("a", "ab", "b", "bc") if include.allows(name, exclude_internal=False)] == [
        "a",
        "ab",
        "b",
    ]


def test_internal_topics_can_be_excluded() -> None:
    include = IncludeList(".*")
    assert include.allows("__consumer_offsets", exclude_internal=False)
    assert not include.allows("__consumer_offsets", exclude_internal=True)


@pytest.mark.parametrize("text", ["host:1", "a:1,b:2", "[::1]:9092", "PLAINTEXT://h:1"])
def test_a_valid_address_list_is_accepted(text: str) -> None:
    assert bootstrap_error(text) is None


@pytest.mark.parametrize("text", ["host", "host:", "a:1,b", ":x"])
def test_a_list_with_an_invalid_address_is_rejected(text: str) -> None:
    assert bootstrap_error(text) is not None
