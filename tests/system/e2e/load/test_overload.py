"""Tests that a node with ten times the usual number of clients still serves another client with low
latency."""

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import quantiles

import pytest

from tests.support.frames import produce_frame
from tests.support.nodes.served import Served, serving
from tests.support.nodes.start_command import environment
from tests.support.paths import ROOT
from tests.system.differential.recorder import Connection

USUAL, FLOOD = 20, 200
SECONDS = 30
PACE_S = 0.005
SLOWDOWN_MAX = 3
_FRAME = produce_frame("own", 100)


@contextmanager
def crowded(directory: Path, members: int) -> Iterator[Served]:
    """Run a node with `members` clients, which each write 100 KB per second and reconnect regularly."""
    directory.mkdir()
    with serving(directory, "log.retention.ms=-1") as node:
        node.create("own")
        node.create("crowded", retention_bytes="50000000", segment_bytes="10000000")
        command = [sys.executable, "-m", "tests.system.e2e.load.crowd", str(node.port), str(members)]
        crowd = subprocess.Popen(command, cwd=ROOT, env=environment())
        try:
            yield node
            assert crowd.poll() is None, "no client was disconnected"
        finally:
            crowd.kill()
            crowd.wait()


def latency(connection: Connection) -> float:
    """Produce one record and return the seconds until its acknowledgement."""
    began = time.monotonic()
    connection.send_raw(_FRAME)
    connection.receive_frame()
    return time.monotonic() - began


def p99(latencies: list[float]) -> float:
    return quantiles(latencies, n=100)[-1]


@pytest.mark.slow
@pytest.mark.alone
def test_ten_times_the_load_at_most_triples_the_latency_of_another_client(tmp_path: Path) -> None:
    with crowded(tmp_path / "calm", USUAL) as calm, crowded(tmp_path / "flooded", FLOOD) as flooded:
        connections = [Connection(node.port) for node in (calm, flooded)]
        latencies: list[list[float]] = [[], []]
        ends = time.monotonic() + SECONDS
        while time.monotonic() < ends:
            for connection, noted in zip(connections, latencies, strict=True):
                noted.append(latency(connection))
                time.sleep(PACE_S)
        for connection in connections:
            connection.close()
        assert flooded.end_offset("own") == len(latencies[1]), "no record is dropped"
    assert p99(latencies[1]) / p99(latencies[0]) < SLOWDOWN_MAX
