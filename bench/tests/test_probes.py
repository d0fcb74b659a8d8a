"""Tests that the aging benchmark's probe notices a pause in a node's event loop."""

import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from tests.support.nodes.ottla_node import OttlaNode

from bench.aging.probes import NodeProbe

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(sys.platform != "linux", reason="the probe needs /proc"),
]

_SERVER = """
import socket, sys, time

connection, _ = socket.socket(fileno=int(sys.argv[1])).accept()
for pause_ms in sys.argv[2:]:
    connection.recv(1024)
    end_s = time.thread_time() + int(pause_ms) / 1000
    while time.thread_time() < end_s:
        pass
    connection.sendall(bytes([0, 0, 0, 1, 0]))
connection.recv(1024)
"""
"""Answers each request after using the CPU for the next of the given times."""


def longest_pause_ms(directory: Path, *pauses_ms: int) -> float:
    node = OttlaNode(directory)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-c", _SERVER, *map(str, [listener.fileno(), *pauses_ms])]
        with (
            subprocess.Popen(command, pass_fds=[listener.fileno()]) as node.process,
            closing(NodeProbe(node, listener.getsockname()[1])) as probe,
        ):
            for _ in pauses_ms:
                probe.step()
    return probe.longest_pause_ms


def test_a_planted_pause_is_measured(tmp_path: Path) -> None:
    assert 200 < longest_pause_ms(tmp_path, 0, 400, 0) < 450


def test_the_wait_for_a_starting_node_is_not_a_pause(tmp_path: Path) -> None:
    assert longest_pause_ms(tmp_path, 400, 0) < 25
