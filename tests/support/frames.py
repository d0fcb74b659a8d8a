"""Encoded request frames, which the load generator sends repeatedly."""

import time
from struct import Struct
from typing import Any

from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.primitives import Reader

KIB = 1 << 10
MIB = 1 << 20
_VERSIONS = {ProduceRequest: 9, FetchRequest: 12, OffsetCommitRequest: 8}
_OVERHEAD = 1_000
"""Bytes reserved for headers, so that a batch of 1 MiB stays below the maximum size."""


def produce_frame(
    topic: str,
    value_bytes: int,
    acks: int = 1,
    *,
    partition: int = 0,
    producer_id: int = -1,
    key: bytes | None = None,
) -> bytes:
    """Return a Produce frame with one record, timestamped now so that retention doesn't delete it."""
    value = bytes(value_bytes - _OVERHEAD if value_bytes >= MIB else value_bytes)
    records = [Record(0, int(time.time() * 1_000), key, value)]
    first = -1 if producer_id < 0 else 0
    batch = bytes(build_batch(records, producer_id=producer_id, producer_epoch=first, base_sequence=first))
    data = PartitionProduceData(index=partition, records=batch)
    return _frame(
        ProduceRequest(
            acks=acks, timeout_ms=30_000, topic_data=[TopicProduceData(name=topic, partition_data=[data])]
        )
    )


def produce_error(response: bytes) -> int:
    """Return the error code in the response to a `produce_frame`."""
    error: int = _read(response, ProduceRequest).responses[0].partition_responses[0].error_code
    return error


def fetch_frame(topic: str, partitions: int = 1) -> bytes:
    """Return a Fetch frame without a fetch session. The node waits up to half a second for records."""
    wanted = [
        FetchPartition(partition=index, fetch_offset=0, partition_max_bytes=MIB)
        for index in range(partitions)
    ]
    return _frame(
        FetchRequest(
            max_wait_ms=500,
            min_bytes=1,
            max_bytes=MIB,
            session_epoch=-1,
            topics=[FetchTopic(topic=topic, partitions=wanted)],
        )
    )


def commit_frame(group: str) -> bytes:
    """Return an OffsetCommit frame from a non-member, for the topic that has the group's name."""
    partition = OffsetCommitRequestPartition(partition_index=0, committed_offset=1)
    topics = [OffsetCommitRequestTopic(name=group, partitions=[partition])]
    return _frame(OffsetCommitRequest(group_id=group, generation_id_or_member_epoch=-1, topics=topics))


def commit_error(response: bytes) -> int:
    """Return the error code in the response to a `commit_frame`."""
    error: int = _read(response, OffsetCommitRequest).topics[0].partitions[0].error_code
    return error


def _read(response: bytes, request: type[Message]) -> Any:
    version = _VERSIONS[request]
    _, body = read_response_header(response, response_header_version(request.KEY, version))
    return response_class(request.KEY).read(Reader(response, body), version)


def _frame(request: Message) -> bytes:
    out = bytearray(4)
    version = _VERSIONS[type(request)]
    put_request_header(out, request.KEY, version, 1, "bench")
    request.write(out, version)
    Struct(">i").pack_into(out, 0, len(out) - 4)
    return bytes(out)
