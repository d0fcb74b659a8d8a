"""Tests that invalid requests return the same errors as in Apache Kafka and don't affect other clients.

The tables in `hostile` list each case with the expected outcomes for Apache Kafka and Ottla.
"""

import os
import socket
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from tests.support.oracle.apache_kafka import apache_kafka
from tests.system.differential.batches import batch
from tests.system.differential.hostile.case import CRASHES, Case, frame, outcome_of
from tests.system.differential.hostile.clients import CLIENTS
from tests.system.differential.hostile.consumer_groups import CONSUMER_GROUPS
from tests.system.differential.hostile.frames import FRAMES
from tests.system.differential.hostile.peers import PEERS
from tests.system.differential.hostile.streams_groups import STREAMS_GROUPS
from tests.system.differential.hostile.transactions import TRANSACTIONS
from tests.system.differential.recorder import Connection, Recorder
from tests.system.differential.sections.requests import append
from tests.system.fuzz.watched_node import WatchedNode, watched_node

AT_CLIENTS = FRAMES | CLIENTS | TRANSACTIONS | CONSUMER_GROUPS | STREAMS_GROUPS
MEMORY_MIB = 150
"""Maximum temporary growth. For compacted topics, the node decompresses up to 64 MiB of records."""
LOG_BYTES = 1_500


def create_resources(port: int) -> None:
    recorder = Recorder(port)
    recorder.create("plain")
    recorder.create("compacted", configs={"cleanup.policy": "compact"})
    recorder.create("small", configs={"max.message.bytes": "2000000", "segment.bytes": "1048576"})
    append(recorder, "plain", batch("a", "b", "c"))
    recorder.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
    recorder.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["t"], key_type=1))
    recorder.wait_for_topic(GROUP_METADATA_TOPIC, 3)
    recorder.wait_for_topic(TRANSACTION_STATE_TOPIC, 3)
    recorder.close()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WatchedNode]:
    as_in_kafka = {"transaction.max.timeout.ms": "900000"}
    with watched_node(tmp_path_factory.mktemp("ottla"), changed=as_in_kafka) as started:
        create_resources(started.port)
        before = started.memory_mib()
        yield started
        assert started.memory_mib("VmHWM") - before < MEMORY_MIB


@pytest.fixture
def other_connection(node: WatchedNode) -> Iterator[Connection]:
    """Another connection, which must still work after the test."""
    line = Connection(node.port)
    yield line
    line.send("api_versions", 0, ApiVersionsRequest())
    assert not line.receive("api_versions", 0).error_code
    line.close()


def check(node: WatchedNode, port: int, case: Case) -> None:
    node.new_output()
    assert outcome_of(port, case.sent) == case.expected
    log = node.new_output()
    assert "Traceback" not in log
    assert len(log) < LOG_BYTES, "the request causes little log output"


@pytest.mark.parametrize("name", AT_CLIENTS)
def test_an_invalid_client_request_returns_the_expected_error(
    node: WatchedNode, other_connection: Connection, name: str
) -> None:
    check(node, node.port, AT_CLIENTS[name])


@pytest.mark.parametrize("name", PEERS)
def test_an_invalid_peer_request_returns_the_expected_error(
    node: WatchedNode, other_connection: Connection, name: str
) -> None:
    check(node, node.controller_port, PEERS[name])


def test_random_bytes_do_not_affect_other_clients(node: WatchedNode, other_connection: Connection) -> None:
    for _ in range(50):
        with socket.create_connection(("127.0.0.1", node.port)) as connection:
            connection.sendall(os.urandom(200))


def test_a_frame_received_byte_by_byte_is_answered(node: WatchedNode, other_connection: Connection) -> None:
    line = Connection(node.port)
    for byte in frame(18, 0):
        line.send_raw(bytes([byte]))
    assert line.receive_frame()
    line.close()


def test_many_pipelined_requests_are_answered_in_order(
    node: WatchedNode, other_connection: Connection
) -> None:
    line = Connection(node.port)
    requests = [struct.pack(">ihhi", 11, 18, 0, number) + b"\x00\x01t" for number in range(2_000)]
    line.send_raw(b"".join(requests))
    values = [struct.unpack_from(">i", line.receive_frame())[0] for _ in requests]
    assert values == list(range(2_000))
    line.close()


def test_newlines_in_client_names_are_escaped_in_the_log(node: WatchedNode) -> None:
    sent = CLIENTS["join with an invalid subscription"].sent
    outcome_of(node.port, sent.replace(b"hostile", b"x\nforge").replace(b"own", b"new"))
    assert "x\\nforge" in node.output.read_text()


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_the_tables_match_apache_kafka(tmp_path: Path) -> None:
    with apache_kafka(tmp_path / "kafka") as kafka:
        create_resources(kafka.port)
        values = {name: outcome_of(kafka.port, case.sent) for name, case in AT_CLIENTS.items()}
        peer_cases = {name: case for name, case in PEERS.items() if case.kafka != CRASHES}
        values |= {name: outcome_of(kafka.controller_port, case.sent) for name, case in peer_cases.items()}
    assert values == {name: case.kafka for name, case in (AT_CLIENTS | peer_cases).items()}
