"""Tests that the FastAPI, Spring Boot and NestJS services in "Connect your services" run exactly as shown."""

import os
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote
from urllib.request import urlopen

import pytest

from ottla.client.blocking import Admin, Producer
from ottla.testing import Kafka, broker
from tests.docs.page import blocks
from tests.support.oracle.apache_kafka import apache_kafka
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output, wait_until

FILES = {
    block.note.removeprefix("saved as "): block.text
    for block in blocks(ROOT / "docs/clients/connecting.md")
    if block.note.startswith("saved as ")
}
PEERS = ROOT / "build/peers"
PATIENTS = ("ana", "luis", "marta", "josé", "17", "bed-204", "a")


class Service(NamedTuple):
    """A service of the page, ready to start."""

    command: list[str]
    port: int
    group: str
    ready_text: str

    def is_listening(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


def fastapi(directory: Path, port: int) -> Service:
    command = [sys.executable, "-m", "uvicorn", f"--app-dir={directory}", f"--port={port}", "ward:app"]
    return Service(command, port, "ward", "Uvicorn running")


def spring_boot(directory: Path, port: int) -> Service:
    paths = f"--class-path={directory}:" + ":".join(map(str, PEERS.glob("spring-boot/*.jar")))
    subprocess.run(["javac", paths, "-d", ".", "Billing.java"], cwd=directory, check=True)
    command = ["java", paths, "hospital.Billing", "--server.address=127.0.0.1", f"--server.port={port}"]
    return Service(command, port, "billing", "Started Billing")


def nestjs(directory: Path, port: int) -> Service:
    (directory / "node_modules").symlink_to(PEERS / "nestjs/node_modules")
    for name in ("package.json", "tsconfig.json"):
        shutil.copy(PEERS / "nestjs" / name, directory)
    subprocess.run(["node_modules/.bin/tsc"], cwd=directory, check=True)
    command = ["env", f"PORT={port}", "HOST=127.0.0.1", "node", "main.js"]
    return Service(command, port, "beds-server", "Nest application successfully started")


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A directory with the files of the page."""
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    return tmp_path


@pytest.fixture
def node() -> Iterator[Kafka]:
    with broker() as kafka:
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.create_topic("admissions", 6)
        yield kafka


@contextmanager
def running(service: Service, project: Path, bootstrap: str) -> Iterator["subprocess.Popen[bytes]"]:
    """Run a service, with its output in the file that is named after its group."""
    variables = os.environ | {"KAFKA_BOOTSTRAP_SERVERS": bootstrap}
    with (project / service.group).open("wb") as log:
        process = subprocess.Popen(service.command, cwd=project, env=variables, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def handled(log: Path) -> list[tuple[int, int]]:
    """Return the partition and the offset of each record that a service has handled."""
    found = re.findall(r"partition (\d+), offset (\d+)", log.read_text())
    return sorted((int(partition), int(offset)) for partition, offset in found)


def write_with_ottlas_client(bootstrap: str) -> None:
    """Write an aborted and a committed record for each patient."""
    with Producer(bootstrap_servers=bootstrap, transactional_id="desk") as producer:
        with suppress(InterruptedError), producer.transaction():
            for patient in PATIENTS:
                producer.send("admissions", "aborted", key=patient)
            producer.flush()
            raise InterruptedError
        with producer.transaction():
            for patient in PATIENTS:
                producer.send("admissions", "admitted", key=patient)


def committed(group: str, bootstrap: str) -> dict[int, int]:
    with Admin(bootstrap_servers=bootstrap) as admin:
        offsets = admin.fetch_group_offsets(group)
    return {key.partition: value.offset for key, value in offsets.items()}


@pytest.mark.parametrize(
    "frameworks",
    [
        pytest.param([fastapi], id="fastapi"),
        pytest.param(
            [fastapi, spring_boot, nestjs],
            id="all three",
            marks=[pytest.mark.slow, pytest.mark.needs("peer-spring-boot", "peer-nestjs")],
        ),
    ],
)
def test_services_agree_on_partitioning_and_read_only_committed_records(
    frameworks: list[Callable[[Path, int], Service]], project: Path, node: Kafka
) -> None:
    services = [build(project, *free_ports(1)) for build in frameworks]
    write_with_ottlas_client(node.bootstrap)
    with ExitStack() as stack:
        for service in services:
            process = stack.enter_context(running(service, project, node.bootstrap))
            wait_for_output(process, project / service.group, service.ready_text, timeout_s=180)
            wait_until(service.is_listening)  # NestJS logs its start before it opens the port
            for patient in PATIENTS:
                url = f"http://127.0.0.1:{service.port}/admissions/{quote(patient)}"
                urlopen(url, data=b"", timeout=60).close()
        records = node.read("admissions", len(PATIENTS) * (len(services) + 1))
        assert {record.value for record in records} == {b"admitted"}
        assert len({(record.key, record.partition) for record in records}) == len(PATIENTS)
        positions = sorted((record.partition, record.offset) for record in records)
        ends = {partition: offset + 1 for partition, offset in positions}
        for service in services:
            log = project / service.group
            wait_until(partial(handled, log), equals=positions, details=log.read_text)
            wait_until(partial(committed, service.group, node.bootstrap), equals=ends, interval_s=0.5)


@pytest.mark.slow
def test_fastapi_stops_without_committing_the_record_if_its_handler_fails(project: Path, node: Kafka) -> None:
    (project / "ward.py").write_text(FILES["ward.py"].replace("print(", "missing_function("))
    node.produce("admissions", b"admitted")
    with running(fastapi(project, *free_ports(1)), project, node.bootstrap) as process:
        process.wait(60)
    assert "NameError" in (project / "ward").read_text()
    assert committed("ward", node.bootstrap) == {}


@pytest.mark.slow
@pytest.mark.needs("peer-nestjs", "kafka")
def test_nestjs_exits_on_a_missing_topic_as_it_does_with_apache_kafka(project: Path) -> None:
    service = nestjs(project, *free_ports(1))
    with broker() as ours, apache_kafka(project / "kafka") as theirs:
        for bootstrap in (ours.bootstrap, theirs.bootstrap):
            with running(service, project, bootstrap) as process:
                assert process.wait(120) == 1
            assert "This server does not host this topic-partition" in (project / service.group).read_text()
