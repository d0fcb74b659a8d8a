"""Tests for `__consumer_offsets` records in the versions that Kafka 4.4 and older releases write."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.group_metadata_key import GroupMetadataKey
from ottla.protocol.wire.messages.group_metadata_value import GroupMetadataValue
from ottla.protocol.wire.messages.group_metadata_value import MemberMetadata as MemberValue
from ottla.protocol.wire.messages.legacy_offset_commit_key import LegacyOffsetCommitKey
from ottla.protocol.wire.messages.legacy_offset_commit_value import LegacyOffsetCommitValue
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion
from ottla.server.core.groups.apply import apply
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.records import (
    GroupRecord,
    decode_record,
    encode_record,
    group_tombstone,
    offset_commit,
    offset_tombstone,
)
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.groups.types.classic import ClassicGroup, GroupMetadata, Member, Protocol
from ottla.server.core.groups.types.classic_records import group_metadata
from ottla.server.core.state_machine.decision import IllegalReplay

AT = TopicPartition("t", 3)
text = st.text(st.characters(exclude_categories=["Cs"]), max_size=6)
number = st.integers(0, 2**31 - 1)
subscriptions = st.binary(max_size=9).map(lambda metadata: (Protocol("", metadata),))
members = st.builds(
    Member,
    text,
    st.none() | text,
    text,
    text,
    number,
    number,
    subscriptions,
    st.binary(max_size=9),
)


def with_one_protocol(metadata: GroupMetadata) -> GroupMetadata:
    """Leave only the selected protocol, as the record does."""
    name = metadata.protocol or ""
    return metadata._replace(
        members=tuple(
            member._replace(protocols=(Protocol(name, member.protocols[0].metadata),), is_new=False)
            for member in metadata.members
        )
    )


generations = st.builds(
    GroupMetadata,
    st.none() | text.filter(bool),
    st.none() | text,
    number,
    st.none() | text,
    st.none() | number,
    st.lists(
        members,
        max_size=3,
        unique_by=(lambda m: m.id, lambda m: (m.instance_id, m.id if m.instance_id is None else None)),
    ).map(tuple),
).map(with_one_protocol)
offsets = st.builds(
    CommittedOffset,
    offset=st.integers(-(2**63), 2**63 - 1),
    leader_epoch=st.integers(-1, 2**31 - 1),
    metadata=text,
    committed_at_ms=number,
    expires_at_ms=st.just(-1),
    topic_id=st.binary(min_size=16, max_size=16),
    record_offset=st.just(0),
)


def replayed(*records: GroupRecord) -> GroupsState:
    state = GroupsState()
    for record in records:
        state = apply(state, decode_record(*encode_record(record)))
    return state


@given(generations)
def test_group_metadata_survives_a_round_trip(metadata: GroupMetadata) -> None:
    assert replayed(group_metadata("g", metadata)).groups["g"] == metadata


@given(offsets)
def test_an_offset_survives_a_round_trip(committed: CommittedOffset) -> None:
    assert replayed(offset_commit("g", AT, committed)).offsets_of("g")[AT] == committed


def test_an_offset_with_an_expiry_has_no_leader_epoch_and_no_topic_id() -> None:
    committed = CommittedOffset(7, 5, "m", 100, 200, b"x" * 16, 0)
    found = replayed(offset_commit("g", AT, committed)).offsets_of("g")[AT]
    assert found == committed._replace(leader_epoch=-1, topic_id=ZERO)


def test_record_versions_match_kafka() -> None:
    committed = CommittedOffset(7, 5, "m", 100, -1, b"x" * 16, 0)
    assert group_metadata("g", GroupMetadata()).version == 3
    assert offset_commit("g", AT, committed).version == 4
    assert offset_commit("g", AT, committed._replace(expires_at_ms=200)).version == 1


def test_keys_start_with_their_type_and_tombstones_have_no_value() -> None:
    assert encode_record(group_tombstone("g")) == (b"\x00\x02\x00\x01g", None)
    assert encode_record(offset_tombstone("g", AT)) == (b"\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x03", None)


@pytest.mark.parametrize("version", range(5))
def test_every_group_metadata_version_can_be_replayed(version: int) -> None:
    member = MemberValue(
        member_id="m",
        client_id="c",
        client_host="/h",
        session_timeout=10,
        rebalance_timeout=-1 if version == 0 else 20,
        subscription=b"s",
        assignment=b"a",
    )
    value = GroupMetadataValue(
        protocol_type="consumer", generation=4, protocol="range", leader="m", members=[member]
    )
    if version >= 2:
        value.current_state_timestamp = 1_000
    found = replayed(GroupRecord(GroupMetadataKey(group="g"), value, version)).groups["g"]
    expected = Member("m", None, "c", "/h", 10 if version == 0 else 20, 10, (Protocol("range", b"s"),), b"a")
    since_ms = 1_000 if version >= 2 else None
    assert found == GroupMetadata("consumer", "range", 4, "m", since_ms, (expected,))


@pytest.mark.parametrize("version", range(5))
def test_every_offset_commit_version_can_be_replayed(version: int) -> None:
    key = OffsetCommitKey(group="g", topic="t", partition=3)
    value = OffsetCommitValue(offset=7, metadata="m", commit_timestamp=100)
    if version == 1:
        value.expire_timestamp = 200
    if version >= 3:
        value.leader_epoch = 5
    if version >= 4:
        value.topic_id = b"x" * 16
    found = replayed(GroupRecord(key, value, version)).offsets_of("g")[AT]
    assert found == CommittedOffset(
        7,
        5 if version >= 3 else -1,
        "m",
        100,
        200 if version == 1 else -1,
        b"x" * 16 if version >= 4 else ZERO,
        0,
    )


def test_offsets_in_the_oldest_record_type_can_be_replayed() -> None:
    key = LegacyOffsetCommitKey(group="g", topic="t", partition=3)
    value = LegacyOffsetCommitValue(offset=7, metadata="m", commit_timestamp=100)
    state = replayed(GroupRecord(key, value))
    assert state.offsets_of("g")[AT] == CommittedOffset(7, -1, "m", 100, -1, ZERO, 0)
    assert len(apply(state, offset_tombstone("g", AT)).offsets) == 0


def test_the_last_record_for_a_key_wins() -> None:
    first, second = GroupMetadata(generation=1), GroupMetadata(generation=2)
    state = replayed(group_metadata("g", first), group_metadata("g", second), group_tombstone("h"))
    assert state.groups.sorted_items() == [("g", second)]
    assert state.next_offset == 3


def test_an_unknown_version_is_named_in_the_error() -> None:
    key, value = encode_record(group_metadata("g", GroupMetadata()))
    assert value is not None
    with pytest.raises(UnsupportedVersion, match="version 9 of GroupMetadataValue"):
        decode_record(key, b"\x00\x09" + value[2:])


@given(generations)
def test_an_incomplete_key_or_value_is_rejected(metadata: GroupMetadata) -> None:
    key, value = encode_record(group_metadata("g", metadata))
    assert value is not None
    for size in range(len(key)):
        with pytest.raises(ProtocolError):
            decode_record(key[:size], value)
    for size in range(len(value)):
        with pytest.raises(ProtocolError):
            decode_record(key, value[:size])


@given(st.binary(min_size=1, max_size=9))
def test_trailing_bytes_after_a_key_or_value_are_rejected(extra: bytes) -> None:
    key, value = encode_record(group_metadata("g", GroupMetadata()))
    assert value is not None
    with pytest.raises(ProtocolError, match="bytes follow a GroupMetadataKey"):
        decode_record(key + extra, value)
    with pytest.raises(ProtocolError, match="bytes follow a GroupMetadataValue"):
        decode_record(key, value + extra)


@given(st.integers(100, 2**15 - 1), st.binary(max_size=30))
def test_a_key_of_an_unknown_type_is_rejected(type_: int, fields: bytes) -> None:
    with pytest.raises(UnsupportedVersion):
        decode_record(type_.to_bytes(2, "big") + fields, None)


@given(st.integers(0, 30), st.binary(max_size=30), st.none() | st.binary(max_size=30))
def test_random_bytes_raise_only_the_documented_errors(
    type_: int, fields: bytes, value: bytes | None
) -> None:
    with suppress(ProtocolError, UnsupportedVersion):
        decode_record(type_.to_bytes(2, "big") + fields, value)


@pytest.mark.parametrize("instances", [(None, None), ("i", "i")], ids=["id", "instance"])
def test_group_metadata_with_a_duplicate_member_cannot_be_loaded(
    instances: tuple[str | None, str | None],
) -> None:
    ids = ("m", "m") if instances[0] is None else ("m", "n")
    members = tuple(
        Member(id_, instance, "", "", 1, 1, (Protocol("range", b""),))
        for id_, instance in zip(ids, instances, strict=True)
    )
    with pytest.raises(IllegalReplay, match="Group g has a duplicate member"):
        replayed(group_metadata("g", GroupMetadata("consumer", "range", 1, "m", None, members)))


@pytest.mark.parametrize("leader", [None, "", "ghost"])
def test_a_loaded_group_picks_a_new_leader_if_its_leader_is_missing(leader: str | None) -> None:
    member = Member("m", None, "", "", 1, 1, (Protocol("range", b""),))
    metadata = GroupMetadata("consumer", "range", 1, leader, None, (member,))
    assert ClassicGroup.loaded("g", metadata).leader == "m"
