"""Tests that `ottla status` reports why clients can't connect."""

import json
import socket
import threading
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.testing import broker
from tests.support.nodes.ottla_node import both_listeners, ottla_node
from tests.support.nodes.our_cluster import our_cluster
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until


def findings(capsys: pytest.CaptureFixture[str], address: str) -> tuple[int, list[dict[str, object]]]:
    code = run(["status", address, "--json"])
    return code, json.loads(capsys.readouterr().out)["connection"]


def serve_http(server: socket.socket) -> None:
    for _ in range(3):
        connection, _ = server.accept()
        with connection:
            connection.recv(1)
            connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")


def test_all_steps_succeed_for_a_reachable_node(capsys: pytest.CaptureFixture[str]) -> None:
    with broker() as kafka:
        code, found = findings(capsys, kafka.bootstrap)
    assert code == 0
    assert found[-1]["message"] == f"broker 1 is at {kafka.bootstrap}"


def test_a_controller_port_is_recognized(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    port, controller_port = free_ports(2)
    with ottla_node(tmp_path, port=port, overrides=both_listeners(port, controller_port)):
        code, found = findings(capsys, f"127.0.0.1:{controller_port}")
    assert code == 1
    assert found[-1]["remedy"] == "It is probably a controller. Clients connect to brokers."


def test_an_unresolvable_advertised_address_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    with broker(advertised_listeners="PLAINTEXT://no.such.host.invalid:9092") as kafka:
        code, found = findings(capsys, kafka.bootstrap)
    assert code == 1
    assert found[-1]["message"] == (
        "broker 1 is at no.such.host.invalid:9092, but no.such.host.invalid can't be resolved"
    )
    assert "advertised.listeners on broker 1" in str(found[-1]["remedy"])


def test_a_closed_port_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    [port] = free_ports(1)
    code, found = findings(capsys, f"localhost:{port}")
    assert code == 1
    assert found[-1]["message"] == f"port {port} refuses connections"


def test_a_server_with_another_protocol_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=serve_http, args=(server,), daemon=True).start()
        code, found = findings(capsys, f"127.0.0.1:{server.getsockname()[1]}")
    assert code == 1
    assert found[-1]["message"] == "it does not use the Kafka protocol"


@pytest.mark.slow
def test_a_dead_broker_is_not_mistaken_for_a_wrong_address(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    never_fenced = {"broker.session.timeout.ms": "600000", "ottla.dead.process.detection.enable": "false"}
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=never_fenced) as cluster:
        first = f"localhost:{cluster.nodes[1].port}"
        wait_until(lambda: "2 broker(s)" in str(findings(capsys, first)))
        cluster.nodes[2].kill()
        _, found = findings(capsys, first)
    assert [each["remedy"] for each in found if not each["ok"]] == [
        "Other brokers are reachable. Is broker 2 running, and is this its address?"
    ]
