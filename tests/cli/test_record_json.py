"""Tests that messages are rendered as JSON the way Kafka's tools render them."""

import json

import pytest

from ottla.cli.tool_formats.record_json.coordinator_record import UnknownType, Unreadable, read_record
from ottla.cli.tool_formats.record_json.message_json import format_json, message_json
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord

KEY = bytes.fromhex("0001") + b"\0\1g\0\1t" + bytes.fromhex("00000003")


def test_field_names_and_order_match_kafka() -> None:
    value = OffsetCommitValue(offset=5, leader_epoch=2, metadata="m", commit_timestamp=9)
    assert format_json(message_json(value, 3)) == (
        '{"offset":5,"leaderEpoch":2,"metadata":"m","commitTimestamp":9}'
    )


def test_fields_outside_the_message_version_are_omitted() -> None:
    value = OffsetCommitValue(offset=5, leader_epoch=2, metadata="m", commit_timestamp=9)
    assert "leaderEpoch" not in message_json(value, 0)
    assert message_json(value, 1)["expireTimestamp"] == -1


def test_uuids_are_rendered_as_strings() -> None:
    record = TopicRecord(name="t", topic_id=bytes(15) + b"\1")
    assert message_json(record, 0) == {"name": "t", "topicId": "AAAAAAAAAAAAAAAAAAAAAQ"}


def test_a_tagged_field_with_its_default_value_is_omitted() -> None:
    assert "leaderRecoveryState" not in message_json(PartitionRecord(), 0)
    assert message_json(PartitionRecord(leader_recovery_state=1), 0)["leaderRecoveryState"] == 1


def test_text_is_not_escaped() -> None:
    assert format_json({"a": "ä\n"}) == '{"a":"ä\\n"}'
    assert json.loads(format_json({"a": "ä\n"})) == {"a": "ä\n"}


def test_a_coordinator_record_has_a_key_and_a_value() -> None:
    value = bytearray(b"\0\3")
    OffsetCommitValue(offset=5).write(value, 3)
    record = read_record("group", KEY, bytes(value))
    assert isinstance(record.key, OffsetCommitKey)
    assert (record.key.group, record.key.topic, record.key.partition) == ("g", "t", 3)
    assert isinstance(record.value, OffsetCommitValue)
    assert (record.value.offset, record.version) == (5, 3)


def test_a_tombstone_has_no_value() -> None:
    assert read_record("group", KEY, None).value is None


def test_an_unknown_record_type_is_reported() -> None:
    with pytest.raises(UnknownType):
        read_record("group", b"\x03\xe7rest", b"\0\0")


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        (b"\0", b"", "Could not read version from key's buffer."),
        (KEY, b"\0", "Could not read version from value's buffer."),
        (KEY, b"\0\x63", "Found an unknown record version 99 for 1 type"),
        (KEY[:-1], b"\0\3", "Could not read record with version 1 from key's buffer due to"),
    ],
)
def test_invalid_records_are_rejected(key: bytes, value: bytes, message: str) -> None:
    with pytest.raises(Unreadable) as raised:
        read_record("group", key, value)
    assert str(raised.value).startswith(message)
