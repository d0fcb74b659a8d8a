"""Tests for the memory use of idle nodes, and for limits on the memory that one client can use."""

import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from tests.support.nodes.served import Served, serving
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection
from tests.system.e2e.containers.composed import composed

MIB = 1024 * 1024


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("node"), "message.max.bytes=9000000") as started:
        started.create("big")
        started.produce("big", 8 * MIB)
        yield started


def memory(process: "subprocess.Popen[Any]", which: str) -> int:
    """Return the memory of a process in bytes: VmRSS is the current value, VmHWM the peak."""
    status = Path(f"/proc/{process.pid}/status").read_text()
    (line,) = (line for line in status.splitlines() if line.startswith(which))
    return int(line.split()[1]) * 1024


def a_fetch() -> FetchRequest:
    partition = FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=50 * MIB)
    return FetchRequest(
        max_wait_ms=0,
        min_bytes=0,
        max_bytes=50 * MIB,
        topics=[FetchTopic(topic="big", partitions=[partition])],
    )


def test_thirty_concurrent_large_fetches_need_less_than_100_mb(node: Served) -> None:
    connection = Connection(node.port)
    for _ in range(30):
        connection.send("fetch", 11, a_fetch())
    for _ in range(30):
        assert len(connection.receive_frame()) > 8 * MIB
    connection.close()
    assert memory(node.process, "VmHWM") < 100_000_000


def test_a_request_size_prefix_alone_does_not_allocate_memory(node: Served) -> None:
    before = memory(node.process, "VmRSS")
    connections = [Connection(node.port) for _ in range(50)]
    for connection in connections:
        connection.send_raw(struct.pack(">ihh", 100 * MIB, 0, 9))
    assert node.produce("big") == 0
    assert memory(node.process, "VmRSS") - before < 10 * MIB
    for connection in connections:
        connection.close()


def test_the_six_idle_compose_nodes_use_less_than_400_mb(tmp_path: Path) -> None:
    with composed(tmp_path) as cluster:
        wait_until(lambda: all("Kafka Server started" in cluster.log(name) for name in cluster.services))
        resident = [memory(process, "VmRSS") for process in cluster.processes.values()]
    assert len(resident) == 6
    assert sum(resident) < 400_000_000
