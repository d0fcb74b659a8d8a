"""Tests for the console consumer's message formatters."""

import pytest

from ottla.cli.console_consumers.deserializers import deserializer
from ottla.cli.console_consumers.formatters import DEFAULT_FORMATTER, formatter
from ottla.cli.java.exceptions import JavaException
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.records.batch import CREATE_TIME, LOG_APPEND_TIME

RECORD: RawRecord = ConsumerRecord(
    "t", 3, 42, 1_000, b"key", b"value", (("h", b"1"), ("i", None)), CREATE_TIME, leader_epoch=5
)


def printed(record: RawRecord = RECORD, name: str = DEFAULT_FORMATTER, **properties: str) -> bytes:
    """Format a record. `properties` have `_` instead of dots."""
    found = formatter(name, {key.replace("_", "."): value for key, value in properties.items()})
    assert found is not None
    return found(record)


def test_only_the_value_is_printed_by_default() -> None:
    assert printed() == b"value\n"


def test_all_parts_are_printed_in_the_same_order_as_in_kafka() -> None:
    parts = ("timestamp", "partition", "offset", "delivery", "epoch", "headers", "key", "value")
    everything = {f"print_{name}": "true" for name in parts}
    assert printed(RECORD, DEFAULT_FORMATTER, **everything) == (
        b"CreateTime:1000\tPartition:3\tOffset:42\tDelivery:NOT_PRESENT\tEpoch:NOT_PRESENT\t"
        b"h:1,i:null\tkey\tvalue\n"
    )


def test_a_log_append_time_is_labelled() -> None:
    record = RECORD._replace(timestamp_type=LOG_APPEND_TIME)
    assert printed(record, print_timestamp="true", print_value="false") == b"LogAppendTime:1000\n"


def test_separators_are_configurable() -> None:
    text = printed(
        print_key="true",
        print_headers="true",
        key_separator=" | ",
        line_separator=";",
        headers_separator="&",
        null_literal="-",
    )
    assert text == b"h:1&i:- | key | value;"


def test_null_is_printed_as_the_configured_literal() -> None:
    empty = RECORD._replace(key=None, value=None, headers=())
    assert printed(empty, print_key="true", print_headers="true") == b"NO_HEADERS\tnull\tnull\n"


def test_nothing_is_printed_if_all_parts_are_disabled() -> None:
    assert printed(print_value="false") == b""
    assert printed(name="org.apache.kafka.tools.consumer.NoOpMessageFormatter") == b""


def test_binary_data_is_printed_unchanged() -> None:
    assert printed(RECORD._replace(value=b"\xff\xfe")) == b"\xff\xfe\n"


def test_looking_up_an_unknown_formatter_class_returns_none() -> None:
    assert formatter("com.example.Mine", {}) is None
    assert formatter("org.apache.kafka.tools.consumer.Absent", {}) is None


@pytest.mark.parametrize(
    ("name", "data", "text"),
    [
        ("StringDeserializer", b"\xc3\xa4", "ä"),
        ("ShortDeserializer", b"\xff\xfe", "-2"),
        ("IntegerDeserializer", b"\0\0\1\0", "256"),
        ("LongDeserializer", bytes(7) + b"\5", "5"),
        ("DoubleDeserializer", bytes.fromhex("3ff8000000000000"), "1.5"),
        ("FloatDeserializer", bytes.fromhex("3dcccccd"), "0.1"),
        ("BooleanDeserializer", b"\1", "true"),
    ],
)
def test_values_are_printed_by_their_deserializer(name: str, data: bytes, text: str) -> None:
    read = deserializer(f"org.apache.kafka.common.serialization.{name}")
    assert read is not None
    assert read(data) == text


def test_a_number_of_the_wrong_size_is_rejected() -> None:
    read = deserializer("org.apache.kafka.common.serialization.LongDeserializer")
    assert read is not None
    with pytest.raises(JavaException, match="Size of data received by LongDeserializer is not 8"):
        read(b"\0")
