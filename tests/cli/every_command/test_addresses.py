"""No command connects to a cluster, a registry or a worker that the user has not named.

The commands come from the catalogue and their arguments from `steps.py`, so a new command is covered at once.
"""

import re
import select
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, chdir, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from importlib import import_module
from pathlib import Path
from shutil import copytree
from typing import Any

import click
import pytest

from ottla.cli.catalogue import OWN_MODULES
from ottla.cli.main import run
from ottla.client.blocking import Admin, Producer
from ottla.testing import broker, schema_registry
from tests.cli.every_command import steps
from tests.support.nodes.start_command import environment
from tests.support.oracle.ports import free_ports
from tests.support.standard_input import standard_input
from tests.support.waiting import wait_for_output

pytestmark = pytest.mark.integration

Site = Mapping[str, str]
"""The addresses of a cluster, its registry and its worker, by their options."""
SPELLINGS = {
    "--bootstrap-server": ("bootstrap.servers", "KAFKA_BOOTSTRAP_SERVERS"),
    "--registry": ("schema.registry.url", "SCHEMA_REGISTRY_URL"),
    "--connect": ("connect.url", "CONNECT_URL"),
}
LOCAL_PORTS = {9092, 8081, 8083}
WAYS = ("option", "file", "variable")
"""The ways to name an address. Each overrides the later ones."""
WITHOUT_CLUSTER = re.compile(
    "start|container|health|certificates|completion|help"
    "|backup (key|list|ends|verify)|restore cluster|standby .*"
)
ONLY_READS = re.compile(
    "tail|transactions|may-stop|export|backup run|status .*|.* (show|list|describe|diff|check)"
)
SERVICES = ("console", "registry", "connect start")
FILES = {
    "first.avsc": '"int"',
    "connectors/lines.properties": "name=lines\nconnector.class=FileStreamSource\n",
    "all.yaml": "schemas: {}\nconnectors: {}\n",
    "named_topics.py": "from ottla.client import Topic\n"
    "from ottla.client.schemas import JsonSchema, SchemaRegistry\n"
    "vitals = Topic('vitals', value=JsonSchema(SchemaRegistry('http://localhost:8081'), int))\n",
}
OWN_LINES = [
    "apply all.yaml --yes",
    "schemas check named_topics",
    "rebalance --dry-run",
    "decommission 3 --dry-run",
]
SERVER_THREADS: set[threading.Thread] = set()


def leaves(name: str, command: click.Command) -> Iterator[tuple[str, list[str]]]:
    """Yield each command that has no subcommands, with its options for addresses."""
    if isinstance(command, click.Group):
        for word, subcommand in command.commands.items():
            yield from leaves(f"{name} {word}", subcommand)
    elif not WITHOUT_CLUSTER.fullmatch(name):
        yield name, [option for option in SPELLINGS if any(option in given.opts for given in command.params)]


OPTIONS = dict(
    leaf for name, module in OWN_MODULES.items() for leaf in leaves(name, import_module(module).command)
)
COMMANDS = [name for name in OPTIONS if name not in SERVICES]


def words_of(command: str) -> list[str]:
    """Return the first step of a command that has an address, without that address."""
    lines = [step.line for group in vars(steps).values() if isinstance(group, list) for step in group]
    lines = OWN_LINES + [line for line in lines if "$" in line]
    line = next(line for line in lines if line.startswith(f"{command} "))
    return re.sub(r"--command-config \S+|--\w+ \$URL|\S*\$\w+|\[--json]", "", line).split()


def slow(*values: str) -> list[object]:
    return [pytest.param(value, marks=pytest.mark.slow) for value in values]


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


@contextmanager
def running_site() -> Iterator[Site]:
    """Run a broker, a registry, and an HTTP server that refuses all requests in place of a worker."""
    earlier = set(threading.enumerate())
    with (
        broker() as kafka,
        schema_registry(kafka) as registry,
        HTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as worker,
    ):
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.create_topic("notes")
        threading.Thread(target=worker.serve_forever, args=[0.05], daemon=True).start()
        SERVER_THREADS.update(set(threading.enumerate()) - earlier)
        yield dict(
            zip(SPELLINGS, (kafka.bootstrap, registry, f"127.0.0.1:{worker.server_port}"), strict=True)
        )
        worker.shutdown()


@pytest.fixture(scope="module")
def named() -> Iterator[Site]:
    with running_site() as site:
        yield site


@pytest.fixture(scope="module")
def other() -> Iterator[Site]:
    with running_site() as site:
        yield site


@pytest.fixture(scope="module")
def files(named: Site, tmp_path_factory: pytest.TempPathFactory) -> Path:
    with chdir(directory := tmp_path_factory.mktemp("files")):
        for name, text in FILES.items():
            Path(name).parent.mkdir(exist_ok=True)
            Path(name).write_text(text)
        assert run(["backup", "key", "backup.key"]) == 0
        assert run([*words_of("backup run"), named["--bootstrap-server"]]) == 0
    return directory


@pytest.fixture
def ports(
    named: Site, other: Site, files: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[set[int]]:
    """The ports to which the test connects. A developer's own local cluster is never reached."""
    with Producer(bootstrap_servers=named["--bootstrap-server"]) as producer:
        producer.send("notes", b"\0\0\0\0\1\2")  # has a schema id, so that readers ask a registry
    monkeypatch.chdir(copytree(files, tmp_path / "files"))
    monkeypatch.setattr(sys, "path", [*sys.path])
    watched = LOCAL_PORTS | {port_of(address) for address in (*named.values(), *other.values())}
    connected: set[int] = set()
    connect = socket.socket.connect

    def record(connection: socket.socket, address: Any) -> None:
        if address[1] in watched and threading.current_thread() not in SERVER_THREADS:
            connected.add(address[1])
        if address[1] in LOCAL_PORTS:
            raise ConnectionRefusedError
        connect(connection, address)

    monkeypatch.setattr(socket.socket, "connect", record)
    with standard_input(b""):
        yield connected


def naming(command: str, sites: Mapping[str, Site], monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Name a site in each of the given ways, and return the arguments."""
    for option, address in sites.get("variable", {}).items():
        monkeypatch.setenv(SPELLINGS[option][1], address)
    lines = [f"{SPELLINGS[option][0]}={address}\n" for option, address in sites.get("file", {}).items()]
    Path("client.properties").write_text("".join(lines))
    given = sites.get("option", {})
    options = [f"{option}={given[option]}" for option in OPTIONS[command] if option in given]
    return [*options, "--command-config=client.properties"]


def overriding(way: str, named: Site, other: Site) -> dict[str, Site]:
    return dict.fromkeys(WAYS[WAYS.index(way) :], other) | {way: named}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("command", COMMANDS)
def test_commands_use_the_given_addresses_and_print_them_when_making_changes(
    command: str,
    way: str,
    named: Site,
    other: Site,
    ports: set[int],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    run([*words_of(command), *naming(command, overriding(way, named, other), monkeypatch)])
    output = "".join(capsys.readouterr())
    assert ports == {port_of(named[option]) for option in OPTIONS[command]}, output
    announcement = rf"(Cluster|Schema registry|Connect worker): \S*{named[OPTIONS[command][0]]}\n"
    assert ONLY_READS.fullmatch(command) or re.search(announcement, output)


@pytest.mark.parametrize("option", ["--bootstrap-server", *slow("--registry", "--connect")])
@pytest.mark.parametrize("command", COMMANDS)
def test_one_explicit_address_disables_all_local_defaults(
    command: str, option: str, named: Site, ports: set[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    run([*words_of(command), *naming(command, {"variable": {option: named[option]}}, monkeypatch)])
    assert ports <= {port_of(named[option])}


@pytest.mark.parametrize(("command", "port"), [("topics", 9092), ("schemas", 8081), ("connect", 8083)])
def test_the_local_defaults_apply_if_no_address_is_given(command: str, port: int, ports: set[int]) -> None:
    assert (run([command]), ports) == (1, {port})


@pytest.mark.parametrize("mistake", ["--bootstrap-server=", "--command-config=", "--command-config=typo"])
def test_an_empty_or_misspelled_address_does_not_fall_back_to_the_local_cluster(
    mistake: str, ports: set[int]
) -> None:
    Path("typo").write_text("bootstrap.server=production:9092")
    assert run(["topics", "delete", "notes", "--yes", mistake]) != 0
    assert not ports


@pytest.mark.parametrize("way", [*slow("option", "file"), "variable"])
@pytest.mark.parametrize("service", SERVICES)
def test_a_service_connects_to_the_specified_cluster(
    service: str, way: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    [port] = free_ports(1)
    with ExitStack() as stack:
        brokers = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2)]
        named, other = ({"--bootstrap-server": f"127.0.0.1:{one.getsockname()[1]}"} for one in brokers)
        sites = overriding(way, named, other)
        words = [*service.split(), f"--port={port}", *naming(service, sites, monkeypatch)]
        process = subprocess.Popen(
            [sys.executable, "-m", "ottla", *words],
            stdout=stack.enter_context(Path("output").open("w")),
            text=True,
            env=environment() | {"KAFKA_BOOTSTRAP_SERVERS": sites["variable"]["--bootstrap-server"]},
        )
        stack.callback(process.wait)
        stack.callback(process.kill)
        if service == "console":  # it connects for its first visitor
            wait_for_output(process, Path("output"), "is ready")
            visitor = stack.enter_context(socket.create_connection(("localhost", port)))
            visitor.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert select.select(brokers, [], [], 50)[0] == brokers[:1]
