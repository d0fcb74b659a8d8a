"""Smoke tests that run every command and subcommand, with and without `--json`.

These tests are quick tests, so that they run on each version of Python. Other tests check the details.
"""

import asyncio
import json
import re
import shlex
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from importlib import import_module
from itertools import zip_longest
from pathlib import Path
from typing import Any

import click
import pytest

from ottla.cli.catalogue import OWN_MODULES, TOOL_MODULES, run_tool
from ottla.cli.kafka.metadata_shell.commands import COMMANDS as SHELL_COMMANDS
from ottla.client import ConsumerRecord
from ottla.client.blocking import Consumer, Producer
from ottla.streams import App, Topic
from ottla.testing import Kafka, broker
from tests.cli.every_command import steps
from tests.cli.every_command.terminal import Terminal
from tests.cli.kafka.transcript import DATA
from tests.support.oracle.ports import free_ports

_NO_DELAYS: dict[str, Any] = {
    "group_initial_rebalance_delay_ms": 0,
    "group_streams_initial_rebalance_delay_ms": 0,
    "group_streams_min_heartbeat_interval_ms": 100,
    "group_streams_heartbeat_interval_ms": 100,
    "group_share_min_heartbeat_interval_ms": 100,
    "group_share_heartbeat_interval_ms": 100,
    "share_coordinator_state_topic_num_partitions": 1,
}


def test_each_command_and_subcommand_has_a_step(capsys: pytest.CaptureFixture[str]) -> None:
    lines = [
        f"{line} {step.stdin}".split()
        for group in vars(steps).values()
        if isinstance(group, list)
        for step in group
        for line in step.lines()
    ]
    forms = [
        form for name in OWN_MODULES for form in own_forms([name], import_module(OWN_MODULES[name]).command)
    ]
    forms += [form for name in TOOL_MODULES for form in tool_forms(name, capsys)]
    assert ["groups", "skip", "--json"] in forms
    assert ["transactions-tool", "find-hanging"] in forms
    assert [" ".join(form) for form in forms if not any(has_form(words, form) for words in lines)] == []


def own_forms(words: list[str], command: click.Command) -> Iterator[list[str]]:
    if isinstance(command, click.Group):
        for name, subcommand in command.commands.items():
            yield from own_forms([*words, name], subcommand)
        return
    yield words
    if any("--json" in parameter.opts for parameter in command.params):
        yield [*words, "--json"]


def tool_forms(name: str, capsys: pytest.CaptureFixture[str]) -> list[list[str]]:
    """Return the forms of a tool. Its subcommands are in its help, or are the options in its `_ACTIONS`."""
    names = vars(import_module(TOOL_MODULES[name]))
    subcommands = [f"--{action}" for action in names.get("_ACTIONS", ())]
    if name == "metadata-shell":
        subcommands += SHELL_COMMANDS
    elif "ToolParser" in names:
        run_tool(name, ["--help"])
        subcommands += re.findall(r"^ {4}(\w[\w-]*)", capsys.readouterr().out, re.MULTILINE)
    return [[name, subcommand] for subcommand in subcommands] or [[name]]


def has_form(words: list[str], form: list[str]) -> bool:
    return words[0] == form[0] and set(form) <= set(words) and ("--json" in words) == ("--json" in form)


@pytest.fixture
def terminal(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
    restart_time_limit: Callable[[], None],
) -> Iterator[Terminal]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))  # a command finds only the programs that its test writes
    [port] = free_ports(1)
    with ExitStack() as cleanup:
        yield Terminal(
            capfd, cleanup, restart_time_limit, {"PORT": str(port), "URL": f"http://localhost:{port}"}
        )


@pytest.fixture
def kafka(terminal: Terminal) -> Kafka:
    kafka = terminal.cleanup.enter_context(broker(**_NO_DELAYS))
    terminal.variables |= {"B": kafka.bootstrap, "S": f"--bootstrap-server {kafka.bootstrap}"}
    return kafka


def write_notes(kafka: Kafka, *values: bytes) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for value in values:
            producer.send("notes", value, key=b"bed")


def write_program(terminal: Terminal, name: str, output: str) -> None:
    """Write a stand-in for a program of the system. A link also works in a `noexec` directory."""
    terminal.write(f"{name}.txt", f"{output}\n")
    Path(name).symlink_to(Path(__file__).with_name("stand-in"))


def test_commands_that_need_no_node_work(terminal: Terminal) -> None:
    terminal.variables["DATA"] = shlex.quote(str(DATA / "by-kafka"))
    terminal.run(steps.WITHOUT_NODE)


def test_commands_for_topics_and_backups_work(terminal: Terminal, kafka: Kafka) -> None:
    offsets = {"version": 1, "partitions": [{"topic": "notes", "partition": 0, "offset": 1}]}
    terminal.write("offsets.json", json.dumps(offsets))
    for name in ("first", "second"):
        terminal.write(f"{name}.yaml", f"topics:\n  {name}:\n    partitions: 1\n")
    terminal.run(steps.TOPICS)


def test_commands_for_consumer_groups_work(terminal: Terminal, kafka: Kafka) -> None:
    terminal.run(steps.CONSUMER_GROUPS)


def test_commands_for_share_groups_work(terminal: Terminal, kafka: Kafka) -> None:
    write_notes(kafka, b"one", b"two")
    terminal.run(steps.SHARE_GROUPS)


def test_commands_for_streams_groups_work(terminal: Terminal, kafka: Kafka) -> None:
    write_notes(kafka, b"one", b"two")
    totals = kafka.topic(like=Topic("totals", key=str, value=int))
    app = App("counter", bootstrap_servers=kafka.bootstrap)
    app.stream(Topic("notes", key=str, value=str)).group_by_key().count("counts").to(totals)

    async def count() -> None:
        async with app:
            await asyncio.to_thread(kafka.read, totals, 1, 60_000)
            app.stop(leave_group=True)

    asyncio.run(count())
    terminal.run(steps.STREAMS_GROUPS)


def test_commands_for_transactions_work(terminal: Terminal, kafka: Kafka) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap, transactional_id="billing") as producer:
        producer.begin_transaction()
        producer.send("notes", b"one")
        terminal.run(steps.TRANSACTIONS)


def test_commands_for_readers_and_dead_letters_work(terminal: Terminal, kafka: Kafka) -> None:
    def handle(record: ConsumerRecord[Any, Any]) -> None:
        if record.value == b"waits":
            raise ConnectionError

    write_notes(kafka, b"waits", b"waits", b"passes")
    settings: dict[str, Any] = {"group_id": "ward", "auto_offset_reset": "earliest", "stall_timeout_ms": 100}
    with (
        Consumer("notes", bootstrap_servers=kafka.bootstrap, **settings) as consumer,
        ThreadPoolExecutor() as pool,
    ):
        processing = pool.submit(consumer.process, handle, dead_letter_topic="failed")
        try:
            terminal.run(steps.READERS)
        finally:
            consumer.stop()
            processing.result()


def test_commands_for_acls_and_tokens_work(terminal: Terminal) -> None:
    terminal.variables["S"] = f"--bootstrap-server localhost:{terminal.variables['PORT']}"
    terminal.run(steps.SECURITY)
    terminal.stop_services()


def test_commands_for_schemas_work(terminal: Terminal, kafka: Kafka, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "path", [*sys.path])  # `schemas check` adds the current directory
    terminal.write("first.avsc", '"int"')
    terminal.write("second.avsc", '"long"')
    terminal.write(
        "ward_topics.py",
        "from ottla.client import Topic\n"
        "from ottla.client.schemas import JsonSchema, SchemaRegistry\n"
        "vitals = Topic('vitals', value=JsonSchema(SchemaRegistry('$URL'), int))\n",
    )
    terminal.run(steps.SCHEMAS)
    terminal.stop_services()


def test_the_console_shows_a_topic(terminal: Terminal, kafka: Kafka) -> None:
    write_notes(kafka, b"one")
    terminal.run(steps.CONSOLE)
    assert "notes" in terminal.get("$URL/topics")
    terminal.stop_services()


@pytest.mark.parametrize("name", ["CONNECT", "CONNECT_STANDALONE", "CONNECT_DISTRIBUTED"])
def test_a_worker_runs_a_connector(name: str, terminal: Terminal, kafka: Kafka) -> None:
    terminal.write("files/lines.txt", "one\n")
    terminal.write(
        "connectors/lines.properties",
        "name=lines\nconnector.class=FileStreamSource\nfile=files/lines.txt\ntopic=lines\n",
    )
    storage = "".join(
        f"{kind}.storage.topic={kind}\n{kind}.storage.replication.factor=1\n"
        for kind in ("config", "offset", "status")
    )
    terminal.write(
        "worker.properties",
        f"bootstrap.servers=$B\nlisteners=$URL\ngroup.id=workers\nallowed.paths=files\n{storage}"
        "offset.storage.partitions=1\nstatus.storage.partitions=1\noffset.storage.file.filename=offsets\n"
        "key.converter=org.apache.kafka.connect.storage.StringConverter\n"
        "value.converter=org.apache.kafka.connect.storage.StringConverter\n",
    )
    terminal.run(getattr(steps, name))
    terminal.stop_services()


def test_commands_start_reconfigure_and_stop_a_cluster(terminal: Terminal) -> None:
    ports = free_ports(5)
    for node, port, controller_port in zip_longest((1, 2, 3), ports[:3], ports[3:]):
        roles, listeners = "broker", f"PLAINTEXT://127.0.0.1:{port}"
        if controller_port:
            roles += ",controller"
            listeners += f",CONTROLLER://127.0.0.1:{controller_port}"
        terminal.write(
            f"{node}.properties",
            f"node.id={node}\nprocess.roles={roles}\nlisteners={listeners}\nlog.dirs={Path.cwd()}/{node}\n"
            "controller.listener.names=CONTROLLER\nbroker.heartbeat.interval.ms=100\n"
            f"controller.quorum.bootstrap.servers=127.0.0.1:{ports[3]}\n",
        )
    terminal.variables |= {"B": f"127.0.0.1:{ports[0]}", "S": f"--bootstrap-server 127.0.0.1:{ports[0]}"}
    terminal.write("topics.json", json.dumps({"version": 1, "topics": [{"topic": "notes"}]}))
    move = {"topic": "notes", "partition": 0, "replicas": [2, 1]}
    terminal.write("plan.json", json.dumps({"version": 1, "partitions": [move]}))
    write_program(terminal, "id", "uid=1000")
    terminal.run(steps.THREE_NODES)
    first = terminal.services[0]
    # The real `ps` would also list the nodes of other tests.
    write_program(terminal, "ps", f"{first.pid} python -m ottla server-start 1.properties")
    terminal.run(steps.SERVER_STOP)
    assert first.wait(60) == 0
