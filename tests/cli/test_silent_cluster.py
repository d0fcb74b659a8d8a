"""Tests that a tool suggests how to diagnose an unresponsive cluster before its call times out."""

import socket
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.cli.shared import cluster_connection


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
