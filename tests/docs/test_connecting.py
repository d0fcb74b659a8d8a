"""Tests that the listeners in "Connect your services" accept clients from the intended network.

The node and its client run in separate network namespaces, so they can use the addresses and ports on the
page.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output
from tests.system.e2e.containers.isolated import NAMESPACES, TOOLS

PAGE = ROOT / "docs/clients/connecting.md"
ON_THE_BRIDGE, _FOR_DOCKER_DESKTOP, IN_THE_LAN = (
    block.text for block in blocks(PAGE) if block.language == "shell"
)
NETWORKS = """
ip link set lo up
mount --bind hosts /etc/hosts
mount -t tmpfs none /run
ip netns add client
ip link add host type veth peer name client netns client
ip address add 172.17.0.1/16 dev host
ip address add 10.0.0.5/24 dev host
ip link set host up
ip -n client address add 172.17.0.2/16 dev client
ip -n client address add 10.0.0.6/24 dev client
ip -n client link set client up
"""
ROUND_TRIP = """
from ottla.client.blocking import Consumer, Producer

with Producer(bootstrap_servers="{0}") as producer:
    producer.send("admissions", "bed 7")
with Consumer("admissions", group_id="ward", bootstrap_servers="{0}") as consumer:
    print(next(consumer).value.decode())
"""
OPEN_PORTS = """
import socket

for host in ("172.17.0.1", "10.0.0.5"):
    for port in (8081, 9021, 9092, 9093, 9094, 9404):
        if socket.socket().connect_ex((host, port)) == 0:
            print(f"{host}:{port}")
"""
GET = "import urllib.request; print(urllib.request.urlopen('{}').read())"
VARIABLES = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT / "src")}

Python = Callable[[str], str]
"""Runs a program, and returns its output."""


@contextmanager
def started(command: str, directory: Path) -> Iterator[tuple[Python, Python]]:
    """Start a node. Yield Python on its machine, and Python on the client's."""
    (directory / "bin").symlink_to(ROOT / "bin")
    (directory / "hosts").write_text("127.0.0.1 localhost\n10.0.0.5 kafka.example.org\n")
    with (log := directory / "log").open("wb") as output:
        script = ["sh", "-ec", f"{NETWORKS}exec {command}"]
        node = subprocess.Popen(
            [*NAMESPACES, *script], cwd=directory, env=VARIABLES, stdout=output, stderr=output
        )

    def python(*prefix: str) -> Python:
        inside = ["nsenter", f"--target={node.pid}", "--user", "--net", "--mount", "--preserve-credentials"]
        return lambda program: subprocess.check_output(
            [*inside, *prefix, sys.executable, "-c", program], env=VARIABLES, text=True, timeout=120
        )

    try:
        wait_for_output(node, log, "is ready")
        yield python(), python("nsenter", "--net=/run/netns/client")
    finally:
        node.terminate()
        node.wait()


@pytest.mark.needs(*TOOLS)
def test_a_container_reaches_only_the_bridge_listener_while_the_host_keeps_all_services(
    tmp_path: Path,
) -> None:
    with started(ON_THE_BRIDGE, tmp_path) as (on_host, in_container):
        assert in_container(ROUND_TRIP.format("172.17.0.1:9094")) == "bed 7\n"
        assert in_container(OPEN_PORTS) == "172.17.0.1:9094\n"
        assert "admissions" in on_host(GET.format("http://localhost:9021/topics"))
        assert on_host(GET.format("http://localhost:8081/subjects")) == "b'[]'\n"


@pytest.mark.needs(*TOOLS)
def test_another_machine_connects_to_the_advertised_name(tmp_path: Path) -> None:
    with started(IN_THE_LAN, tmp_path) as (_, on_other_machine):
        assert on_other_machine(ROUND_TRIP.format("kafka.example.org:9094")) == "bed 7\n"
        assert on_other_machine(OPEN_PORTS) == "10.0.0.5:9094\n"


@pytest.mark.parametrize("page", ["clients/connecting.md", "troubleshooting.md"])
def test_a_translated_how_to_page_has_the_same_code_blocks_as_the_original(page: str) -> None:
    english, spanish = ([block.text for block in blocks(ROOT / top / page)] for top in ("docs", "docs/es"))
    assert spanish == english
