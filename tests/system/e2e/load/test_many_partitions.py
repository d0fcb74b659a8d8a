"""Tests that creating thousands of partitions doesn't block other requests."""

from itertools import dropwhile
from pathlib import Path

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from tests.support.nodes.served import serving
from tests.system.differential.recorder import Connection

_MANY = 3_000
_RESPONSES_MIN = 30
"""A tenth of the event-loop iterations in which the partitions are created."""


def _list_last_offset(connection: Connection) -> ErrorCode:
    topic = ListOffsetsTopic(name="wide", partitions=[ListOffsetsPartition(partition_index=_MANY - 1)])
    connection.send("list_offsets", 5, ListOffsetsRequest(replica_id=-1, topics=[topic]))
    return ErrorCode(connection.receive("list_offsets", 5).topics[0].partitions[0].error_code)


def test_requests_are_answered_while_thousands_of_partitions_are_created(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        assert node.create("wide", _MANY) is ErrorCode.NONE
        connection = Connection(node.port)
        responses = [_list_last_offset(connection)]
        while responses[-1] is not ErrorCode.NONE:
            responses.append(_list_last_offset(connection))
        connection.close()
    # The controller answers before the broker has the metadata of the topic.
    responses = list(dropwhile(lambda each: each is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, responses))
    assert set(responses) == {ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NONE}
    assert len(responses) >= _RESPONSES_MIN
