"""Tests that every version of every group request gets the same response as from Apache Kafka.

`kafka_responses.json` contains Kafka's responses, as recorded by `test_against_kafka`.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.sim.loop import SimLoop
from tests.server.requests.groups.chapters import send_all
from tests.server.requests.groups.our_broker import OurBroker
from tests.server.requests.groups.transcript import Transcript

RECORDED = Path(__file__).parent / "kafka_responses.json"


@pytest.fixture
def loop() -> Iterator[SimLoop]:
    loop = SimLoop()
    yield loop
    loop.close()


def test_all_responses_match_kafka(loop: SimLoop) -> None:
    transcript = Transcript(OurBroker(loop))
    send_all(transcript)
    recorded = json.loads(RECORDED.read_text())
    assert list(transcript.responses) == list(recorded)
    for label, response in transcript.responses.items():
        assert json.loads(json.dumps(response)) == recorded[label], label


def test_a_share_coordinator_key_must_include_a_group_and_a_partition(loop: SimLoop) -> None:
    connection = OurBroker(loop).connect("cl")
    connection.send("find_coordinator", 6, FindCoordinatorRequest(key_type=2, coordinator_keys=["x"]))
    (found,) = connection.receive().coordinators
    assert (found.error_code, found.node_id, found.port) == (ErrorCode.INVALID_REQUEST, -1, -1)


def test_the_first_coordinator_lookup_creates_the_offsets_topic(loop: SimLoop) -> None:
    broker = OurBroker(loop, with_offsets_topic=False)
    connection = broker.connect("cl")
    connection.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
    assert connection.receive().coordinators[0].error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE
    connection.send("find_coordinator", 3, FindCoordinatorRequest(key="g"))
    assert connection.receive().error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE
    assert set(broker.created) == {GROUP_METADATA_TOPIC}


def test_members_keep_their_sessions_while_their_group_is_loading(loop: SimLoop) -> None:
    broker = OurBroker(loop)
    broker.groups.resign(0)
    broker.groups.resign(1)
    broker.groups.resign(2)
    connection = broker.connect("cl")
    connection.send("heartbeat", 4, HeartbeatRequest(group_id="g", generation_id=1, member_id="m"))
    assert connection.receive().error_code == ErrorCode.NOT_COORDINATOR
    partitions = [broker.host.partition(index) for index in range(3)]

    async def begin_to_load() -> None:
        for partition in partitions:
            broker.groups.elect(partition, partition.replica.epoch)
        connection.accept("heartbeat", 4, HeartbeatRequest(group_id="g", generation_id=1, member_id="m"))
        connection.accept("list_groups", 4, ListGroupsRequest())

    broker.run(begin_to_load())
    assert connection.receive().error_code == ErrorCode.NONE
    assert connection.receive().error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS


def test_a_broker_without_coordinators_lists_no_groups(loop: SimLoop) -> None:
    broker = OurBroker(loop)
    for index in range(3):
        broker.groups.resign(index)
    connection = broker.connect("cl")
    connection.send("list_groups", 4, ListGroupsRequest())
    response = connection.receive()
    assert (response.error_code, response.groups) == (ErrorCode.NONE, [])
