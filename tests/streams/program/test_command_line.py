"""Tests for an application's command-line interface."""

import asyncio
import re
import signal
import socket
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, Producer, Topic
from ottla.client.blocking import Admin as BlockingAdmin
from ottla.streams import App
from ottla.testing import broker
from tests.client.running import run
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

_WORDS = 300


class Program:
    """Runs commands of one application."""

    def __init__(self, bootstrap: str, port: int = 0) -> None:
        self.id = f"words-{uuid4().hex}"
        self._command = [sys.executable, "-m", "tests.streams.word_count", bootstrap, self.id, str(port)]

    def start(self, *arguments: str) -> "subprocess.Popen[str]":
        return subprocess.Popen([*self._command, *arguments], stderr=subprocess.PIPE, text=True)

    def run(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(
            [*self._command, *arguments], capture_output=True, text=True, timeout=60, check=False
        )


def test_describe_prints_the_topology() -> None:
    program = Program("localhost:1")
    assert "Sub-topology: 1" in program.run("describe").stdout
    flowchart = program.run("describe", "--mermaid").stdout
    assert "--> store-word-counts" in flowchart
    assert flowchart.count("subgraph") == flowchart.count("  end\n") == 2


def test_an_invalid_application_exits_with_a_message_and_no_traceback(bootstrap: str) -> None:
    done = Program(bootstrap).run("run")
    assert done.returncode == 1
    assert "are missing. Create them first, for example with " in done.stderr
    assert "bin/kafka-topics.sh --create." in done.stderr
    assert "Traceback" not in done.stderr


def first_number(line: str) -> int:
    return int(line)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (
            b"hello",
            r"Traceback .*\n  File .*, in first_number\n(.*\n)*ValueError: (.*\n)*Task 0_0 failed at .*-0",
        ),
        (b"\xff", "Its key or value does not match the Topic's type"),
    ],
)
def test_a_failed_record_stops_the_application_with_an_actionable_message(
    ottla_servers: str, line: bytes, message: str
) -> None:
    lines = Topic(f"lines-{uuid4().hex}", value=str)
    app = App(lines.name, bootstrap_servers=ottla_servers)
    app.stream(lines).map_values(first_number)

    async def send() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(lines.name, line)

    run(send)
    with pytest.raises(SystemExit) as ended:
        app.main(["run"])
    assert re.search(message, str(ended.value))
    assert "To skip such records, set dead_letter_topic and retry_delays_ms." in str(ended.value)
    assert "asyncio" not in str(ended.value)


def test_a_missing_package_is_reported_with_its_install_command(
    ottla_servers: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "rocksdict", None)
    app = App("words", bootstrap_servers=ottla_servers, state_store="rocksdb")
    with BlockingAdmin(bootstrap_servers=ottla_servers) as admin:
        admin.create_topic("words-in", 1)
    app.stream(Topic("words-in", key=str, value=str)).group_by_key().count("counts")
    with pytest.raises(SystemExit, match=r"rocksdict is missing.* pip install .*'rocksdict>="):
        app.main(["run"])


def test_an_application_needs_at_least_one_process() -> None:
    assert "'0' is not a positive integer" in Program("localhost:1").run("run", "--processes", "0").stderr


def test_querying_an_unknown_table_lists_the_available_tables() -> None:
    assert (
        "Unknown table other. Available tables: word-counts"
        in Program("localhost:1").run("query", "other", "a").stderr
    )


def test_querying_an_application_that_is_not_running_fails_immediately(ottla_servers: str) -> None:
    program = Program(ottla_servers)
    assert "is not running" in program.run("query", "word-counts", "hello").stderr


@pytest.mark.parametrize(
    ("command", "code"), [(("query", "word-counts", "hello"), 130), (("reset",), 130), (("run",), 0)]
)
def test_ctrl_c_interrupts_a_command_that_is_waiting_for_a_node(command: tuple[str, ...], code: int) -> None:
    with socket.create_server(("localhost", 0)) as silent:
        process = Program(f"localhost:{silent.getsockname()[1]}").start(*command)
        connection, _ = silent.accept()
        with connection:
            process.send_signal(signal.SIGINT)
            _, errors = process.communicate(timeout=30)
    assert (process.returncode, errors) == (code, "")


def test_a_second_ctrl_c_stops_an_application_waiting_for_a_missing_topic() -> None:
    with broker(auto_create_topics_enable="false") as node:
        program = Program(node.bootstrap)

        async def send() -> None:
            async with Admin(bootstrap_servers=node.bootstrap) as admin:
                await admin.create_topic(f"{program.id}-lines")
            async with Producer(bootstrap_servers=node.bootstrap) as producer:
                await producer.send(f"{program.id}-lines", "hello")

        run(send)
        process = program.start("run")
        assert process.stderr is not None
        warning = f"Topic {program.id}-totals does not exist. Create it within 60 s."
        assert any(warning in line for line in process.stderr)
        while process.poll() is None:
            process.send_signal(signal.SIGINT)
            with suppress(subprocess.TimeoutExpired):
                process.communicate(timeout=0.5)
    assert process.returncode in (130, -signal.SIGINT)  # a third signal can arrive while Python exits


def test_a_pool_counts_each_word_once_even_if_its_processes_are_killed(bootstrap: str) -> None:
    async def work() -> None:
        program = Program(bootstrap)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(f"{program.id}-lines", 4)
        pool = program.start("run", "--processes", "2")
        try:
            async with Producer(bootstrap_servers=bootstrap) as producer:
                for number in range(_WORDS):
                    await producer.send(f"{program.id}-lines", f"w{number % 7}")
                    if number % 100 == 50:
                        kill_a_child(pool.pid)
            totals = Topic(f"{program.id}-totals", key=str, value=int)
            found: Counter[str] = Counter()
            async with Consumer(
                totals,
                bootstrap_servers=bootstrap,
                auto_offset_reset="earliest",
                isolation_level="read_committed",
            ) as consumer:
                while found.total() < _WORDS:
                    for record in await consumer.poll():
                        found[record.key] += 1
                        assert found[record.key] == record.value
        finally:
            pool.send_signal(signal.SIGTERM)
            await asyncio.to_thread(pool.communicate)
        assert pool.returncode == 0

    run(work)


def kill_a_child(parent: int) -> None:
    """Kill the oldest child process."""
    children = subprocess.run(
        ["pgrep", "-P", str(parent)], capture_output=True, text=True, check=False
    ).stdout
    if children:
        subprocess.run(["kill", "-9", children.split()[0]], check=True)


def test_an_application_answers_queries_while_running_and_can_be_reset_once_stopped(bootstrap: str) -> None:
    program = Program(bootstrap, free_ports(1)[0])

    async def send() -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(f"{program.id}-lines", 2)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            await producer.send(f"{program.id}-lines", "hello big hello")

    run(send)
    process = program.start("run")
    try:
        wait_until(lambda: program.run("query", "word-counts", "hello").stdout, equals="2\n")
        refused = program.run("query", "word-counts", "hello", "--allow-stale", "--partition", "2")
        assert "word-counts has no partition 2. Its partitions are 0 to 1." in refused.stderr
        assert "is running. Stop all its processes first." in program.run("reset", "--execute").stderr
    finally:
        process.terminate()
        process.communicate()
    assert f"Would delete topic {program.id}-word-counts-changelog" in program.run("reset").stdout
    assert f"Deleted group {program.id}" in program.run("reset", "--execute").stdout
    assert program.run("reset").stdout == f"{program.id} has no stored state.\n"
