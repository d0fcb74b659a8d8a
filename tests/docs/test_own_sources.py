"""Tests that a custom source delivers records or reports a problem after a disconnect, an invalid message or
a restart."""

import re
import socket
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from shutil import copy
from urllib.request import urlopen

import pytest

from tests.docs import source_peers
from tests.docs.page import blocks
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.system.connect.plugins import ending
from tests.system.connectors.deployment import Deployment, deployed

EXAMPLES = {
    found[1]: block.text
    for page in ROOT.glob("docs/**/*.md")
    for block in blocks(page)
    if (found := re.search(r"class (\w+)\(Source\):.*def (poll|run)\(", block.text, re.DOTALL))
}
_IMPORTS = """
import asyncio
from contextlib import closing, suppress
from ottla.connect import Retry, Source, SourceRecord
from source_peers import Subscription as subscribe
"""
_TOO_LARGE = "x" * 2_000_000
_OWN_WARNING = "The battery is low."


class Connector:
    """A connector that is named like its topic."""

    def __init__(self, deployment: Deployment) -> None:
        self.worker = deployment.worker
        self._kafka = deployment.kafka
        self.name = self._kafka.topic()
        self._log_start = len(self.worker.log)

    def start(self, connector_class: str, **settings: object) -> None:
        self.worker.put(self.name, connector_class, topic=self.name, **settings)
        self.worker.expect(lambda: {"RUNNING", "FAILED"} & self._states())

    def restart(self) -> None:
        for action, state in (("pause", "PAUSED"), ("resume", "RUNNING")):
            self.worker.request("PUT", f"/connectors/{self.name}/{action}")
            self.worker.expect(self._states, equals={state})

    def values(self) -> list[str]:
        return [(record.value or b"").decode() for record in self._kafka.read(self.name)]

    def expect(self, *values: str) -> None:
        self.worker.expect(self.values, equals=list(values))

    def trace_with(self, text: str) -> str:
        return self.worker.expect(lambda: trace if text in (trace := self.worker.trace(self.name)) else None)

    @property
    def log(self) -> str:
        return self.worker.log[self._log_start :]

    @property
    def has_alert(self) -> bool:
        with urlopen(f"{self.worker.url}/metrics") as response:
            metrics = response.read().decode()
        return bool(re.search(rf"(?m)^ottla_connect_task_warning.*{self.name}.* 1$", metrics))

    def _states(self) -> set[str]:
        return {task["state"] for task in self.worker.tasks(self.name)}


@pytest.fixture(
    scope="module",
    params=[
        pytest.param("disabled", id="at-least-once"),
        pytest.param("enabled", id="exactly-once", marks=pytest.mark.slow),
    ],
)
def deployment(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Deployment]:
    plugins = tmp_path_factory.mktemp("plugins")
    for module in (source_peers, ending):
        copy(Path(str(module.__file__)), plugins)
    (plugins / "documented.py").write_text("\n".join([_IMPORTS, *EXAMPLES.values()]))
    directory = tmp_path_factory.mktemp("deployment")
    with deployed(directory, plugin_path=str(plugins), exactly_once_source_support=request.param) as started:
        yield started


@pytest.fixture
def source(deployment: Deployment) -> Iterator[Connector]:
    connector = Connector(deployment)
    yield connector
    deployment.worker.request("DELETE", f"/connectors/{connector.name}")


@pytest.fixture
def server() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        listening.settimeout(60)
        yield listening


def test_every_example_is_tested() -> None:
    assert set(EXAMPLES) == {"Analyser", "Counter", "Monitors", "Orders", "Results", "Sensors"}


def test_the_analyser_reconnects_without_storing_a_partial_line(
    source: Connector, server: socket.socket
) -> None:
    source.start("documented.Analyser", host="127.0.0.1", port=server.getsockname()[1])
    with server.accept()[0] as connection:
        connection.sendall(b"4.2\n5.")
    with server.accept()[0] as connection:
        connection.sendall(b"\xff\n5.1\n")
        source.expect("4.2", r"\xff", "5.1")
        source.restart()
    with server.accept()[0] as connection:
        connection.sendall(b"3.9\n")
        source.expect("4.2", r"\xff", "5.1", "3.9")


def test_the_sensors_source_delivers_records_or_reports_its_dead_thread(
    source: Connector, server: socket.socket
) -> None:
    source.start("documented.Sensors", port=server.getsockname()[1])
    server.accept()[0].close()
    with server.accept()[0] as connection:
        connection.sendall(b"1\n\xff\n")
        source.trace_with("UnicodeDecodeError")
        source.restart()
    with server.accept()[0] as connection:
        connection.sendall(b"2\n")
        source.expect("1", "2")
        assert not source.has_alert


def test_the_monitors_source_stores_and_acknowledges_only_complete_valid_lines(source: Connector) -> None:
    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def response_to(data: bytes) -> bytes:
        source.worker.expect(is_listening)
        with socket.create_connection(("127.0.0.1", port), 60) as connection:
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            return connection.recv(3)

    (port,) = free_ports(1)
    source.start("documented.Monitors", port=port)
    assert [response_to(data) for data in (b"7", b"\xff\n", b"72\n")] == [b"", b"", b"OK\n"]
    source.restart()
    assert response_to(b"73\n") == b"OK\n"
    source.expect("72", "73")


def test_the_results_source_resumes_at_a_rejected_row(source: Connector) -> None:
    path = source.worker.directory / "lab.db"
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.execute("create table results (id integer primary key, value)")
        database.execute("insert into results (value) values ('1'), (?), ('3')", [_TOO_LARGE])
        source.start("documented.Results", database=path)
        source.trace_with("large")
        database.execute("update results set value = '2' where id = 2")
    source.expect("1", "2", "3")


def test_a_rejected_order_does_not_lose_other_orders_on_the_same_page(source: Connector) -> None:
    items = ["1", "2", _TOO_LARGE, "4", "5", "6"]
    with source_peers.paged(items) as url:
        source.start("documented.Orders", url=url)
        source.trace_with("large")
        items[2] = "3"
        source.worker.expect(lambda: "6" in source.values())
    assert list(dict.fromkeys(source.values())) == items


@pytest.mark.slow
def test_the_counter_continues_after_a_restart(source: Connector) -> None:
    source.start("documented.Counter")
    source.worker.expect(source.values)
    source.restart()
    count = len(source.values())
    source.worker.expect(lambda: len(source.values()) > count)
    numbers = [int(re.sub(r"\D", "", value)) for value in source.values()]
    assert numbers == list(range(1, len(numbers) + 1))


def test_a_source_whose_run_method_returns_raises_an_alert_and_is_not_restarted(source: Connector) -> None:
    source.start("ending.Returns")
    assert source.trace_with("returned") == "The source's run has returned."
    assert source.has_alert
    source.expect("1")


def test_a_dead_thread_is_reported_alongside_the_source_warning_without_the_payload(
    source: Connector,
) -> None:
    source.start("ending.LosesThread")
    assert "ValueError (ending.py, line 12)" in source.trace_with(_OWN_WARNING)
    assert "private" not in source.log


@pytest.mark.parametrize("name", ["FailsInLoop", "Reconnects"])
def test_a_recoverable_source_error_is_only_logged(source: Connector, name: str) -> None:
    source.start(f"ending.{name}")
    assert source.trace_with(_OWN_WARNING) == _OWN_WARNING
    assert "ValueError" in source.log
    assert "private" not in source.log


def test_a_clean_exit_from_run_or_a_thread_is_not_reported_as_a_problem(source: Connector) -> None:
    source.start("ending.EndsInOrder")
    source.restart()
    assert source.trace_with(_OWN_WARNING) == _OWN_WARNING
    assert not re.search("returned|thread", source.log)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["MllpSource", "WebhookSource", "FhirWebhookSource", "GeneratorSource"])
def test_an_idle_built_in_source_does_not_warn(source: Connector, name: str) -> None:
    source.start(name, port=free_ports(1)[0], records_max=1)
    source.restart()
    assert not source.has_alert
    assert not re.search("returned|thread", source.log)
