"""Tests that the optimized fetch response encoding produces the same bytes as the generated class."""

from struct import Struct
from typing import Any, cast

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.wire.frame_memory import FrameMemory
from ottla.protocol.wire.headers import RequestHeader, response_header_version
from ottla.protocol.wire.messages.fetch_response import (
    AbortedTransaction,
    FetchableTopicResponse,
    FetchResponse,
    PartitionData,
)
from ottla.protocol.wire.messages.response_header import ResponseHeader
from ottla.server.core.log.partition_log import Slice
from ottla.server.core.replication.fetch_sessions import FetchResult, RequestedPartition
from ottla.server.requests.data.fetch_response_frame import COPIED_MAX, FileBackedResponse

VERSIONS = range(4, 19)


class _File:
    """Bytes in place of the file of a segment."""

    def __init__(self, content: bytes) -> None:
        self._content = content

    def read(self, position: int, size: int) -> bytes:
        return self._content[position : position + size]

    def read_into(self, position: int, target: memoryview) -> int:
        found = self._content[position : position + len(target)]
        target[: len(found)] = found
        return len(found)


class _Segment:
    def __init__(self, content: bytes) -> None:
        self.file = _File(content)


def a_result(records: bytes) -> FetchResult:
    result = FetchResult(RequestedPartition("a", bytes(16), 0, 2**20, 0, -1, -1, -1))
    if records:
        result.slice = Slice(cast("Any", _Segment(b"xx" + records)), 2, len(records), Offset(1))
        result.size = len(records)
    return result


def a_response(version: int, records: list[bytes]) -> FetchResponse:
    """Two topics, three partitions, one of them with an aborted transaction."""
    by_id = version >= 13

    def topic(name: str, *partitions: PartitionData) -> FetchableTopicResponse:
        return FetchableTopicResponse(
            topic="" if by_id else name,
            topic_id=bytes(15) + b"\x07" if by_id else bytes(16),
            partitions=list(partitions),
        )

    aborted = [AbortedTransaction(producer_id=4, first_offset=9)]
    return FetchResponse(
        session_id=3 if version >= 7 else 0,
        responses=[
            topic(
                "a",
                PartitionData(
                    partition_index=0, high_watermark=7, aborted_transactions=[], records=records[0]
                ),
                PartitionData(partition_index=1, aborted_transactions=aborted, records=records[1]),
            ),
            topic("b", PartitionData(partition_index=2, error_code=1, records=records[2])),
        ],
    )


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize(
    "records",
    [[b"", b"", b""], [b"abc", b"", b""], [b"", b"z" * 300, b"end"], [b"", b"z" * COPIED_MAX, b"end"]],
    ids=["none", "first", "small", "large"],
)
def test_both_encodings_produce_the_same_bytes(version: int, records: list[bytes]) -> None:
    expected = bytearray(4)
    ResponseHeader(correlation_id=77).write(expected, response_header_version(1, version))
    a_response(version, records).write(expected, version)
    Struct(">i").pack_into(expected, 0, len(expected) - 4)
    results = list(map(a_result, records))
    response = FileBackedResponse(a_response(version, [b"", b"", b""]), results, FrameMemory(), lambda: None)
    assert response.encode(RequestHeader(1, version, 77, None, 0)) == (0, expected)
