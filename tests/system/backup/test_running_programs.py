"""Tests for programs that keep running while their cluster is lost and restored."""

import json
import re
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from os import environ
from pathlib import Path

import confluent_kafka
import pytest
from confluent_kafka import Consumer

from ottla.client.blocking import Producer
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.paths import sources
from tests.support.waiting import wait_for_output, wait_until
from tests.system.backup.commands import committed, ottla

COUNTING = """
import sys
from ottla.streams import App, Topic

app = App("ward", bootstrap_servers=sys.argv[1], state_dir=sys.argv[2])
counts = app.stream(Topic("vitals", key=str, value=str)).group_by_key().count("counts")
counts.to(Topic("counts", key=str, value=int))
app.main([])
"""


@pytest.fixture
def node(tmp_path: Path) -> Iterator[OttlaNode]:
    """A node with a record that its backup has, and a record that its backup lacks."""
    with ottla_node(tmp_path / "node") as node:
        ottla("topics", "create", "counts", node.bootstrap)
        write(node, "kept")
        ottla("backup", "run", tmp_path / "backup", node.bootstrap)
        write(node, "lost")
        yield node


def write(node: OttlaNode, *values: str) -> None:
    with Producer(bootstrap_servers=node.bootstrap) as producer:
        for value in values:
            producer.send("vitals", value, key="bed")


def lose_and_restore(node: OttlaNode) -> None:
    node.kill()
    shutil.rmtree(node.directory / "data")
    ottla("restore", "cluster", node.directory.parent / "backup", "--dir", node.directory / "data")
    node.start()


def test_streams_exits_with_a_message_and_no_traceback(node: OttlaNode, tmp_path: Path) -> None:
    command = [sys.executable, "-c", COUNTING, node.bootstrap, str(tmp_path / "state")]
    environment = {**environ, "PYTHONPATH": sources()}
    with subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True) as program:
        try:
            wait_until(lambda: committed(node.bootstrap, "counts"))
            lose_and_restore(node)
            _, errors = program.communicate(timeout=120)
        finally:
            program.kill()
    assert "Traceback" not in errors, errors
    assert "was restored from a backup" in errors.splitlines()[-1]


def test_librdkafka_does_not_skip_new_records(node: OttlaNode) -> None:
    consumer = Consumer(
        {"bootstrap.servers": node.bootstrap, "group.id": "g", "auto.offset.reset": "earliest"}
    )
    values: list[bytes | None] = []

    def last_value() -> bytes | None:
        values.extend(message.value() for message in consumer.consume(9, 0.1) if not message.error())
        return values[-1] if values else None

    try:
        consumer.subscribe(["vitals"])
        wait_until(last_value, equals=b"lost")
        lose_and_restore(node)
        write(node, "new", "newer")
        wait_until(last_value, equals=b"newer", timeout_s=120)
    finally:
        consumer.close()
    assert b"new" in values


@contextmanager
def service(node: OttlaNode, *words: str) -> Iterator[tuple["subprocess.Popen[bytes]", str]]:
    """Run a service, and yield its process and its URL."""
    [port] = free_ports(1)
    command = [sys.executable, "-m", "ottla", *words, "--bootstrap-server", node.bootstrap, f"--port={port}"]
    output = node.directory / "service.out"
    environment = {**environ, "PYTHONPATH": sources()}
    with (
        output.open("wb") as file,
        subprocess.Popen(
            command, env=environment, stdout=file, stderr=file, cwd=node.directory.parent
        ) as process,
    ):
        try:
            wait_for_output(process, output, "is ready", timeout_s=120)
            yield process, f"http://localhost:{port}"
        finally:
            process.terminate()


def test_the_registry_exits_with_a_message_and_no_traceback(node: OttlaNode) -> None:
    with service(node, "registry") as (process, _):
        lose_and_restore(node)
        assert process.wait(120) == 1
    output = (node.directory / "service.out").read_text()
    assert "Traceback" not in output, output
    assert "was restored from a backup" in output.splitlines()[-1]


@pytest.mark.slow
def test_one_command_resumes_sinks_without_skipping_or_overwriting_records(tmp_path: Path) -> None:
    common = {
        "topics": "vitals",
        "key.converter": "StringConverter",
        "value.converter": "JsonConverter",
        "value.converter.schemas.enable": "false",
    }
    sinks: dict[str, dict[str, object]] = {
        "archive": {
            "connector.class": "S3SinkConnector",
            "store.folder": tmp_path,
            "store.kafka.keys": "false",
            "flush.size": 1,
        },
        "table": {
            "connector.class": "JdbcSinkConnector",
            "connection.url": f"jdbc:sqlite:{tmp_path}/db",
            "offsets.table": "offsets",
        },
    }
    (tmp_path / "sinks").mkdir()
    for name, own in sinks.items():
        lines = (f"{key}={value}\n" for key, value in {"name": name, **common, **own}.items())
        (tmp_path / f"sinks/{name}.properties").write_text("".join(lines))

    def copied() -> list[list[int]]:
        objects = (json.loads(path.read_text())["n"] for path in tmp_path.glob("topics/vitals/*/*.json"))
        return [sorted(objects), [n for (n,) in database.execute("SELECT n FROM vitals")]]

    start = ("connect", "start", f"--override=allowed.paths={tmp_path}")
    with ottla_node(tmp_path / "node") as node, closing(sqlite3.connect(tmp_path / "db")) as database:
        database.execute("CREATE TABLE vitals (n INTEGER)")
        write(node, '{"n": 1}')
        with service(node, *start) as (_, url):
            ottla("connect", "apply", tmp_path / "sinks", "--connect", url, "--yes")
            ottla("backup", "run", tmp_path / "backup", node.bootstrap)
            write(node, '{"n": 2}')
            wait_until(copied, equals=[[1, 2]] * 2, timeout_s=120)
        lose_and_restore(node)
        shutil.rmtree(tmp_path / "backup")
        write(node, '{"n": 3}', '{"n": 4}')
        with service(node, *start) as (_, url):
            confirm = ("connect", "confirm-offsets", "--connect", url, "--yes")
            output = node.directory / "service.out"
            wait_until(
                lambda: all(re.search(f"{name}.*confirm-offsets", output.read_text()) for name in sinks),
                timeout_s=120,
            )
            assert ottla(*confirm).count("vitals-0 continues at 1 instead of 2.") == 2
            wait_until(copied, equals=[[1, 2, 3, 4]] * 2, timeout_s=120)
            assert ottla(*confirm).count("nothing to confirm") == 2
            assert json.loads(ottla(*confirm, "--json"))["confirmed"] == {name: [] for name in sinks}


def test_an_idempotent_librdkafka_producer_delivers_its_queue_to_the_new_site(node: OttlaNode) -> None:
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": node.bootstrap, "enable.idempotence": True, "reconnect.backoff.max.ms": 200}
    )
    producer.produce("counts", b"kept")
    assert not producer.flush(60)
    ottla("backup", "run", node.directory.parent / "backup", node.bootstrap)
    producer.produce("counts", b"lost")
    assert not producer.flush(60)
    node.kill()
    queued = [b"%d" % number for number in range(100)]
    for value in queued:
        producer.produce("counts", value)
    lose_and_restore(node)
    assert not producer.flush(60)
    assert committed(node.bootstrap, "counts") == [b"kept", *queued]
