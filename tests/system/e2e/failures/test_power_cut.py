"""Tests that nodes without any settings keep everything that they acknowledged before a real power cut."""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from ottla.client.blocking import Admin, Producer
from tests.support.oracle.ports import consecutive_free_ports
from tests.support.paths import ROOT, sources
from tests.support.waiting import wait_for_output, wait_until
from tests.system.backup.commands import committed
from tests.system.chaos.power import Disk
from tests.system.e2e.failures import acknowledging
from tests.system.e2e.failures.acknowledging import ADMISSIONS

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or not Path("/dev/loop-control").exists() or not shutil.which("mkfs.ext4"),
    reason="a power cut needs root, loop devices and mkfs.ext4",
)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    (tmp_path / "disk").mkdir()
    disk = Disk(tmp_path / "disk")
    yield disk
    disk.unmount()


@contextmanager
def running(output: Path, until: str, *arguments: object) -> Iterator[list[int]]:
    """Run a Python module without any of the tests' settings. Yields its process id and its children's."""
    command = [sys.executable, "-m", *map(str, arguments)]
    with output.open("wb") as file:
        process = subprocess.Popen(command, stdout=file, stderr=file, cwd=ROOT, env={"PYTHONPATH": sources()})
    try:
        wait_for_output(process, output, until, timeout_s=120)
        yield with_children(process.pid)
    finally:
        send_and_wait(with_children(process.pid), signal.SIGKILL, state="Z")
        process.wait()


def with_children(pid: int) -> list[int]:
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    return [pid, *(int(child) for children in lists for child in children.read_text().split())]


def send_and_wait(pids: list[int], signal_number: signal.Signals, state: str) -> None:
    """Send a signal, and wait until every remaining thread is in this state of ps(1)."""
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal_number)

    command = ["ps", "-L", "-o", "state=", "-p", ",".join(map(str, pids))]
    wait_until(lambda: set(subprocess.run(command, capture_output=True, text=True).stdout.split()) <= {state})


@pytest.mark.parametrize("nodes", [1, 3])
def test_acknowledged_records_offsets_and_transactions_survive_a_power_cut(
    tmp_path: Path, disk: Disk, nodes: int
) -> None:
    port = consecutive_free_ports(nodes)[0]
    servers, reports = f"localhost:{port}", tmp_path / "writer.out"
    start = ("ottla", "start", tmp_path / "disk/data", f"--port={port}", f"--nodes={nodes}")

    with (
        running(tmp_path / "before.out", "clients connect to", *start) as pids,
        running(reports, "transaction 50\n", acknowledging.__name__, servers),
    ):
        send_and_wait(pids, signal.SIGSTOP, state="T")
        disk.capture()
    disk.restore()

    with running(tmp_path / "after.out", "clients connect to", *start):
        with Producer(bootstrap_servers=servers, transactional_id="billing"):
            pass  # this ends the transaction that the power cut has interrupted
        admissions, bills = numbers_in(servers, "admissions"), numbers_in(servers, "bills")
        ward_offset, billing_offset = committed_offset(servers, "ward"), committed_offset(servers, "billing")

    acknowledged = dict(re.findall(r"^(\w+) (\d+)\n", reports.read_text(), re.MULTILINE))
    survived = {"record": len(admissions), "offset": ward_offset, "transaction": len(bills)}
    assert all(survived[kind] >= int(acknowledged[kind]) for kind in survived), (survived, acknowledged)
    assert admissions == list(range(1, len(admissions) + 1))
    assert bills == list(range(1, billing_offset + 1)), "a transaction has survived only in part"


def test_a_secure_node_keeps_its_keys_and_password_through_a_power_cut(tmp_path: Path, disk: Disk) -> None:
    data = tmp_path / "disk/data"
    start = ("ottla", "start", data, f"--port={consecutive_free_ports(1)[0]}", "--secure")

    def secrets() -> dict[str, bytes]:
        patterns = ("*.pem", "*.key", "client.properties")
        return {file.name: file.read_bytes() for pattern in patterns for file in data.glob(pattern)}

    with running(tmp_path / "before.out", "clients connect to", *start) as pids:
        send_and_wait(pids, signal.SIGSTOP, state="T")
        before = secrets()
        disk.capture()
    disk.restore()

    assert len(before) == 4
    assert secrets() == before


def numbers_in(servers: str, topic: str) -> list[int]:
    return [int(value or b"") for value in committed(servers, topic)]


def committed_offset(servers: str, group: str) -> int:
    with Admin(bootstrap_servers=servers) as admin:
        offsets = admin.fetch_group_offsets(group, require_stable=True)
    return offsets[ADMISSIONS].offset if ADMISSIONS in offsets else 0
