"""Tests that listener, connection and node settings take effect on a running node."""

import signal
import socket
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.wire.messages.describe_topic_partitions_request import (
    DescribeTopicPartitionsRequest,
    TopicRequest,
)
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from tests.server.requests.configs.conversation import BROKER, SET, change
from tests.support.nodes.served import Served, serving
from tests.support.nodes.start_command import refused, started, stop
from tests.support.waiting import wait_until

_SOON_S = 15
"""Shorter than the defaults of the intervals under test, so that an ignored configuration fails."""


def test_clients_receive_the_broker_rack(tmp_path: Path) -> None:
    with serving(tmp_path, "broker.rack=east") as node:
        assert node.metadata("t").brokers[0].rack == "east"


def test_connections_max_idle_ms_closes_idle_connections(tmp_path: Path) -> None:
    with (
        serving(tmp_path, "connections.max.idle.ms=300") as node,
        socket.create_connection(("127.0.0.1", node.port), timeout=10) as silent,
    ):
        assert silent.recv(1) == b""


def test_max_connections_per_ip_closes_additional_connections(tmp_path: Path) -> None:
    with serving(tmp_path, "max.connections.per.ip=1") as node:
        with (
            socket.create_connection(("127.0.0.1", node.port)),
            socket.create_connection(("127.0.0.1", node.port), timeout=10) as additional,
        ):
            assert additional.recv(1) == b""
        wait_until(lambda: _is_answered(node), timeout_s=_SOON_S)


def _is_answered(node: Served) -> bool:
    """Return whether the node accepts a connection.

    It may notice the end of the previous one with a delay.
    """
    try:
        return bool(node.metadata("t").brokers)
    except Disconnected:
        return False


def test_max_connections_delays_additional_connections(tmp_path: Path) -> None:
    with serving(tmp_path, "max.connections=1") as node:
        request = bytes.fromhex("0000000a00120000000000070000")
        with socket.create_connection(("127.0.0.1", node.port)) as first:
            first.sendall(request)
            assert first.recv(4)
            waiting = socket.create_connection(("127.0.0.1", node.port), timeout=0.3)
            waiting.sendall(request)
            with pytest.raises(TimeoutError):
                waiting.recv(4)
        waiting.settimeout(10)
        assert waiting.recv(4)
        waiting.close()


def test_socket_request_max_bytes_limits_the_size_of_a_request(tmp_path: Path) -> None:
    with serving(tmp_path, "socket.request.max.bytes=2000") as node:
        node.create("t")
        with pytest.raises(Disconnected):
            node.produce("t", 5_000)


def test_max_request_partition_size_limit_caps_the_partitions_in_a_response(tmp_path: Path) -> None:
    with serving(tmp_path, "max.request.partition.size.limit=2") as node:
        node.create("t", partitions=3)
        response = node.ask(DescribeTopicPartitionsRequest(topics=[TopicRequest(name="t")]), 0)
        assert len(response.topics[0].partitions) == 2
        assert response.next_cursor.partition_index == 2


def test_controlled_shutdown_enable_false_skips_the_controlled_shutdown(tmp_path: Path) -> None:
    arguments = ["--port", "0", "--override", "controlled.shutdown.enable=false"]
    with started(arguments, tmp_path) as process:
        assert stop(process) == 0
    assert "Beginning controlled shutdown" not in (tmp_path / "out").read_text()


def test_server_max_startup_time_ms_limits_the_startup_time(tmp_path: Path) -> None:
    error = refused(["--port", "0", "--override", "server.max.startup.time.ms=1"], tmp_path)
    assert "did not start within server.max.startup.time.ms=1" in error


def test_connection_limits_can_be_altered(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        node.ask(*change(BROKER, "", (SET, "max.connections.per.ip", "1")))
        time.sleep(0.1)
        with (
            socket.create_connection(("127.0.0.1", node.port)),
            socket.create_connection(("127.0.0.1", node.port), timeout=10) as additional,
        ):
            assert additional.recv(1) == b""


def test_clients_receive_the_advertised_listeners(tmp_path: Path) -> None:
    with serving(tmp_path, "advertised.listeners=PLAINTEXT://kafka.example:7") as node:
        broker = node.metadata("t").brokers[0]
        assert (broker.host, broker.port) == ("kafka.example", 7)


def test_socket_listen_backlog_size_limits_pending_connections(tmp_path: Path) -> None:
    with serving(tmp_path, "socket.listen.backlog.size=1") as node, ExitStack() as connections:
        node.process.send_signal(signal.SIGSTOP)
        try:
            for _ in range(2):
                connections.enter_context(socket.create_connection(("127.0.0.1", node.port), timeout=10))
            with pytest.raises(TimeoutError):
                socket.create_connection(("127.0.0.1", node.port), timeout=0.3)
        finally:
            node.process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize(("slots", "is_kept"), [(0, False), (5, True)])
def test_a_fetch_session_needs_a_slot_in_the_cache(tmp_path: Path, slots: int, is_kept: bool) -> None:
    with serving(tmp_path, f"max.incremental.fetch.session.cache.slots={slots}") as node:
        node.create("t")
        topic = FetchTopic(topic="t", partitions=[FetchPartition(partition=0)])
        request = FetchRequest(max_wait_ms=0, session_id=0, session_epoch=0, topics=[topic])
        assert bool(node.ask(request, 11).session_id) is is_kept


def test_a_broker_is_fenced_if_it_sends_no_heartbeat_within_its_session_timeout(tmp_path: Path) -> None:
    keys = ("broker.heartbeat.interval.ms=60000", "broker.session.timeout.ms=300")
    with serving(tmp_path, *keys) as node:
        wait_until(lambda: not node.metadata("t").brokers, timeout_s=_SOON_S)


def test_a_metadata_snapshot_is_written_after_the_configured_number_of_bytes(tmp_path: Path) -> None:
    with serving(tmp_path, "metadata.log.max.record.bytes.between.snapshots=1") as node:
        node.create("t")
        wait_until(lambda: _snapshots(tmp_path), timeout_s=_SOON_S)


def test_a_metadata_snapshot_is_written_after_the_configured_interval(tmp_path: Path) -> None:
    with serving(tmp_path, "metadata.log.max.snapshot.interval.ms=100") as node:
        node.create("t")
        wait_until(lambda: _snapshots(tmp_path), timeout_s=_SOON_S)


def _snapshots(directory: Path) -> list[str]:
    """Return the names of all snapshots except the one from formatting."""
    names = sorted(path.name for path in (directory / "data/__cluster_metadata-0").glob("*.checkpoint"))
    return [name for name in names if int(name[:20]) > 0]
