"""Tests for the metrics port that `ottla start` opens."""

import socket
import struct
from pathlib import Path

import pytest

from ottla.cli.commands.start import command
from ottla.cli.local_node.arguments import StartArguments, first_metrics_port
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.first_start.quick_start import format_metrics_urls
from ottla.server.node.local_cluster.configuration import local_nodes
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.start_command import refused, started
from tests.support.oracle.ports import consecutive_free_ports, free_ports
from tests.support.scraping import Scrape, get
from tests.support.waiting import wait_until


@pytest.mark.parametrize(
    ("arguments", "port"),
    [
        ("", 9404),
        ("--nodes 3", 9404),
        ("--metrics-port none", 0),
        ("--port 0", 0),
        ("--secure", 0),
        ("--env", 0),
    ],
)
def test_the_metrics_port_opens_automatically_only_with_default_settings(arguments: str, port: int) -> None:
    # click keeps the help option of a command's first context, also for later tests.
    context = command.make_context("start", arguments.split(), help_option_names=["-h", "--help"])
    assert first_metrics_port(StartArguments(**context.params)) == port


def test_local_cluster_nodes_use_consecutive_metrics_ports(tmp_path: Path) -> None:
    ports = list(map(str, consecutive_free_ports(3)))
    nodes = local_nodes(tmp_path, 3, 0, [], metrics_port=int(ports[0]))
    urls = " ".join(f"http://localhost:{port}/metrics" for port in ports)
    assert format_metrics_urls(node_config(node.settings) for node in nodes) == f"  metrics  {urls}\n"


def test_a_port_in_use_is_a_warning_if_set_by_option_and_an_error_if_set_by_property(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with started(["--port", "0", "--metrics-port", str(port)], tmp_path):
            assert "Choose another with --metrics-port." in (tmp_path / "out").read_text()
        error = refused(["--port", "0", f"--override=ottla.metrics.listener=127.0.0.1:{port}"], tmp_path)
    assert f"127.0.0.1:{port}: Address already in use. Change ottla.metrics.listener." in error


def test_a_node_that_waits_for_its_quorum_is_healthy_but_not_ready(tmp_path: Path) -> None:
    port, *absent = free_ports(3)
    voters = f"1@127.0.0.1:{absent[0]},2@127.0.0.1:{absent[1]}"
    overrides = [f"ottla.metrics.listener=127.0.0.1:{port}", f"controller.quorum.voters={voters}"]
    node, address = OttlaNode(tmp_path, overrides=overrides), f"127.0.0.1:{port}"
    node.launch()
    try:
        wait_until(lambda: b"RaftManager" in node.output_since_start, details=node.output.read_text)
        assert (get(address, "/health")[0], get(address, "/ready")[0]) == (200, 503)
        assert Scrape(address)("kafka_server_raftmetrics_current_leader") == -1
        node.stop()
        assert b"Traceback" not in node.output_since_start
    finally:
        node.kill()


def test_connection_resets_are_not_logged(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    with started(["--port", "0", "--metrics-port", str(port)], tmp_path):
        for sent in (
            b"",
            b"GET /metrics HTTP/1.1\r\n\r\n",
            b"GET /health HTTP/1.1\r\n\r\n",
            bytes(20_000),
        ) * 3:
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                connection.sendall(sent)
                get(f"localhost:{port}", "/health")
        for _ in range(2):  # the first one may end together with those that were reset
            assert get(f"localhost:{port}", "/metrics")[0] == 200
    assert "Traceback" not in (tmp_path / "out").read_text()
