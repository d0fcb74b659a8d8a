"""Tests that a tool suggests how to diagnose an unresponsive cluster before its call times out."""

import re
import socket
from contextlib import suppress
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer
from threading import Thread

import pytest

from ottla.cli.clients import cluster_connection
from ottla.cli.main import run
from ottla.testing import broker


def test_the_status_command_is_suggested_for_an_unresponsive_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(cluster_connection, "_SILENCE_S", 0.05)
    path = tmp_path / "client.properties"
    path.write_text("default.api.timeout.ms=300\n")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        assert run(["topics", "--bootstrap-server", address, "--command-config", str(path), "--list"]) == 1
    assert f"status {address} --command-config FILE" in capsys.readouterr().err


@pytest.mark.integration
@pytest.mark.parametrize("command", ["export", "apply"])
def test_a_slow_cluster_is_not_reported_as_absent(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def answer_only_the_handshake(listener: socket.socket, port: int) -> None:
        with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port)) as upstream:
            upstream.sendall(client.recv(2**16))
            client.sendall(upstream.recv(2**16))
            while client.recv(2**16):
                pass

    (tmp_path / "client.properties").write_text("default.api.timeout.ms=2000\n")
    (tmp_path / "ward").mkdir()
    if command == "apply":
        (tmp_path / "ward/a.yaml").write_text("topics: {beds: {partitions: 1}}")
    with broker() as kafka, socket.create_server(("127.0.0.1", 0)) as slow:
        port = int(kafka.bootstrap.rpartition(":")[2])
        Thread(target=answer_only_the_handshake, args=(slow, port), daemon=True).start()
        arguments = [str(tmp_path / "ward"), f"127.0.0.1:{slow.getsockname()[1]}"]
        assert run([command, *arguments, "--command-config", str(tmp_path / "client.properties")]) == 1
    assert re.search(r"The request \w+ to \S+ timed out", capsys.readouterr().err)


@pytest.mark.integration
@pytest.mark.parametrize(("answered", "request_name"), [(1, "SaslHandshake"), (2, "Metadata")])
def test_status_names_the_request_that_a_slow_broker_has_not_answered(
    answered: int, request_name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    api_keys = (18, 17)[:answered]  # ApiVersions and SaslHandshake

    class Proxy(BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as upstream:
                while request := self.request.recv(2**16):
                    if int.from_bytes(request[4:6]) in api_keys:
                        upstream.sendall(request)
                        self.request.sendall(upstream.recv(2**16))

    (tmp_path / "client.properties").write_text("socket.connection.setup.timeout.ms=2000\n")
    with broker() as kafka, ThreadingTCPServer(("127.0.0.1", 0), Proxy) as slow:
        port = int(kafka.bootstrap.rpartition(":")[2])
        slow.daemon_threads = True
        Thread(target=slow.serve_forever, daemon=True).start()
        address = f"127.0.0.1:{slow.server_address[1]}"
        code = run(["status", address, "--command-config", str(tmp_path / "client.properties")])
        slow.shutdown()
    assert (code, f"the request {request_name} timed out" in "".join(capsys.readouterr())) == (1, True)
