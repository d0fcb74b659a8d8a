"""Tests for message equality, repr, defaults and errors."""

from collections import defaultdict
from copy import copy

import pytest

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_request import FetchRequest, ReplicaState
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.offset_commit_request import OffsetCommitRequest, OffsetCommitRequestTopic
from ottla.protocol.wire.messages.produce_response import (
    LeaderIdAndEpoch,
    PartitionProduceResponse,
    ProduceResponse,
    TopicProduceResponse,
)
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion, put_compact_array


def test_messages_with_equal_fields_are_equal() -> None:
    assert HeartbeatRequest(group_id="a") == HeartbeatRequest(group_id="a")
    assert HeartbeatRequest(group_id="a") != HeartbeatRequest(group_id="b")
    assert HeartbeatRequest() != MetadataRequest()


def test_a_message_repr_shows_its_fields() -> None:
    text = repr(OffsetCommitRequestTopic(name="a"))
    assert text.startswith("OffsetCommitRequestTopic(name='a', topic_id=")


def test_messages_are_unhashable() -> None:
    with pytest.raises(TypeError):
        hash(HeartbeatRequest())


def test_messages_do_not_share_lists_and_structs() -> None:
    assert OffsetCommitRequest().topics is not OffsetCommitRequest().topics
    assert FetchRequest().replica_state is not FetchRequest().replica_state


@pytest.mark.parametrize(
    "message", [HeartbeatRequest(group_id="a"), FetchRequest(max_wait_ms=7)], ids=lambda m: m.KEY
)
def test_a_copy_of_a_message_has_the_same_fields(message: Message) -> None:
    """In the wide build, one of these classes is compiled, and the other has only a compiled base."""
    assert copy(message) == message


def test_a_response_counts_the_errors_in_its_nested_lists() -> None:
    partitions = [PartitionProduceResponse(error_code=code) for code in (6, 0, 6, 3)]
    errors = defaultdict[int, int](int)
    ProduceResponse(responses=[TopicProduceResponse(partition_responses=partitions)]).count_errors(errors)
    assert errors == {6: 2, 3: 1}


def test_a_field_missing_from_the_version_is_named_in_the_error() -> None:
    with pytest.raises(UnsupportedVersion, match="non-default groupInstanceId at version 2"):
        HeartbeatRequest(group_instance_id="static").write(bytearray(), 2)
    with pytest.raises(UnsupportedVersion, match="non-default replicaState at version 14"):
        FetchRequest(replica_state=ReplicaState(replica_id=1)).write(bytearray(), 14)


def test_the_error_for_a_disallowed_null_names_the_field() -> None:
    with pytest.raises(UnsupportedVersion, match="null topics at version 0"):
        MetadataRequest(topics=None).write(bytearray(), 0)


def test_a_struct_that_ends_with_numbers_skips_unknown_tags() -> None:
    plain = LeaderIdAndEpoch(leader_id=1, leader_epoch=2)
    out = bytearray()
    plain.write(out, 10)
    assert out.endswith(b"\x00")
    source = Reader(bytes(out[:-1]) + b"\x02\x05\x01a\x06\x00" + b"rest")
    assert LeaderIdAndEpoch.read(source, 10) == plain
    assert source.remaining == len(b"rest")


def test_known_and_unknown_tags_can_be_mixed() -> None:
    out = bytearray()
    FetchRequest(cluster_id="c").write(out, 18)
    assert out.endswith(b"\x01\x00\x02\x02c")
    source = Reader(bytes(out[:-5]) + b"\x02\x00\x02\x02c\x63\x03new")
    assert FetchRequest.read(source, 18) == FetchRequest(cluster_id="c")


def test_a_small_frame_cannot_create_many_objects() -> None:
    empty_topics = bytearray()
    put_compact_array(empty_topics, 1_000_000)
    empty_topics += bytes(16) * 1_000_000
    with pytest.raises(ProtocolError, match="too many elements"):
        MetadataRequest.read(Reader(empty_topics), 12)
