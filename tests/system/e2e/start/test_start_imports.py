"""Tests for imports and elapsed time from startup to the first acknowledged record."""

import os
import re
import signal
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT

PRODUCE, CREATE_TOPICS = (0, 9), (19, 5)
OTHER_MODULES_MAX = 215
"""The time of a start follows the number of modules. `make budgets` counts Ottla's own.

Import what a plain node doesn't need when it is first used.
"""
NOT_NEEDED = (
    "argparse",
    "asyncio.__main__",
    "confluent_kafka",
    "crc32c",
    "cryptography",
    "email",
    "http",
    "hypothesis",
    "importlib.metadata",
    "kio",
    "lz4",
    "mmh3",
    "multiprocessing",
    "optparse",
    "pathlib",
    "pydantic",
    "rich",
    "snappy",
    "tempfile",
    "unittest",
    "urllib",
    "xml",
    "xxhash",
    "zipfile",
    "zstandard",
    "ottla.cli.commands.help",
    "ottla.cli.java.joptsimple",
    "ottla.cli.kafka.storage.main",
    "ottla.client.connecting.cluster",
    "ottla.client.core.admin",
    "ottla.client.core.producer",
    "ottla.server.config.client_metrics_rules",
    "ottla.server.config.describing",
    "ottla.java.double",
    "ottla.metrics.prometheus",
    "ottla.server.node.monitoring",
    "ottla.server.node.storage.formatter",
    "ottla.server.node.storage.storage_info",
    "ottla.server.requests.apis.cluster.describe_configs",
    "ottla.server.requests.apis.groups.join_group",
    "ottla.server.core.shares.share_partition",
    "ottla.server.core.transactions.state",
    "ottla.server.runtime.shares",
    "ottla.server.runtime.tiering",
    "ottla.sim",
)


@contextmanager
def node(directory: Path, port: int, *flags: str) -> Iterator["subprocess.Popen[bytes]"]:
    """Run `python FLAGS -m ottla start`. With the flag `-v`, its imports are in `directory`/imports."""
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "src")}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    with (directory / "imports").open("wb") as imports:
        process = subprocess.Popen(
            [
                sys.executable,
                *flags,
                "-m",
                "ottla",
                "start",
                "--dir",
                str(directory / "data"),
                "--port",
                str(port),
                f"--metrics-port={free_ports(1)[0]}",
            ],
            stdout=subprocess.DEVNULL,
            stderr=imports,
            env=environment,
        )
    try:
        yield process
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait(20)


def ask(port: int, api: tuple[int, int], request: Message) -> bytes:
    """Send a request as soon as the node listens. Returns the response frame."""
    key, version = api
    frame = bytearray()
    put_request_header(frame, key, version, 1, "first")
    request.write(frame, version)
    with connected(port) as connection:
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        response = connection.makefile("rb")
        return response.read(struct.unpack(">i", response.read(4))[0])


def connected(port: int) -> socket.socket:
    deadline = time.monotonic() + 30
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port))
        except OSError:
            assert time.monotonic() < deadline, "the node does not listen"
            time.sleep(0.0005)


def produce(port: int) -> None:
    """Produce one record and check its acknowledgement."""
    batch = bytes(build_batch([Record(0, 1_700_000_000_000, None, b"first")]))
    data = TopicProduceData(name="t", partition_data=[PartitionProduceData(index=0, records=batch)])
    response = ask(port, PRODUCE, ProduceRequest(acks=-1, timeout_ms=5_000, topic_data=[data]))
    assert b"\x02t\x02\x00\x00\x00\x00\x00\x00" in response, "topic t, partition 0, no error"


@pytest.fixture
def port(tmp_path: Path) -> int:
    """The port of a node whose data directory is formatted and has a topic."""
    port, _ = free_ports(2)
    with node(tmp_path, port):
        topic = CreatableTopic(name="t", num_partitions=1, replication_factor=1)
        ask(port, CREATE_TOPICS, CreateTopicsRequest(topics=[topic], timeout_ms=5_000))
        produce(port)
    return port


def test_startup_imports_only_the_modules_needed_for_the_first_record(tmp_path: Path, port: int) -> None:
    with node(tmp_path, port, "-v"):
        produce(port)
        output = (tmp_path / "imports").read_text()
    imported = set(re.findall(r"^import '([\w.]+)' # ", output, re.MULTILINE))
    assert "ottla.server.requests.apis.data.produce" in imported
    below = tuple(f"{each}." for each in NOT_NEEDED)
    assert [name for name in sorted(imported) if name in NOT_NEEDED or name.startswith(below)] == []
    ours = {name for name in imported if name.startswith("ottla.")}
    assert len(imported - ours) <= OTHER_MODULES_MAX


@pytest.mark.slow
@pytest.mark.alone
def test_the_first_record_is_acknowledged_within_a_second(
    tmp_path: Path, port: int, record_property: Callable[[str, object], None]
) -> None:
    """`make budgets` has the closer limit, which is a count of modules."""
    took_ms = []
    for _ in range(7):
        began = time.perf_counter()
        with node(tmp_path, port):
            produce(port)
            took_ms.append(round(1000 * (time.perf_counter() - began)))
    record_property("From startup to the first acknowledged record", f"{min(took_ms)} to {max(took_ms)} ms")
    assert min(took_ms) < 1_000, took_ms
