"""Programs that keep running while their cluster is lost and restored."""

import asyncio
import shutil
import subprocess
import sys
from collections.abc import Iterator
from os import environ
from pathlib import Path

import pytest
from confluent_kafka import Consumer

from ottla.client import ClusterRestored, TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from tests.connect.tasks.running import runner, running, until
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.paths import sources
from tests.support.waiting import wait_until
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


def test_librdkafka_skips_no_new_record(node: OttlaNode) -> None:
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


def test_an_s3_sink_is_refused_until_it_is_confirmed_and_replaces_no_object(
    node: OttlaNode, tmp_path: Path
) -> None:
    def objects(topics_dir: str) -> list[str]:
        return [path.read_text().strip() for path in sorted(tmp_path.glob(f"{topics_dir}/vitals/*/*.json"))]

    async def copy(topics_dir: str, count: int) -> None:
        sink = S3SinkConnector.configured(
            {"store.folder": str(tmp_path), "topics.dir": topics_dir, "flush.size": "1"}
        )
        task = runner(node.bootstrap, sink, {"name": "archive", "topics": "vitals"})
        async with asyncio.timeout(120), running(task):
            await until(lambda: len(objects(topics_dir)) == count)

    asyncio.run(copy("old", 2))
    lose_and_restore(node)
    write(node, "new", "newer")
    with pytest.RaisesGroup(ClusterRestored):
        asyncio.run(copy("old", 3))
    with Admin(bootstrap_servers=node.bootstrap) as admin:
        admin.alter_group_offsets("connect-archive", {TopicPartition("vitals", 0): 1})
    asyncio.run(copy("new", 2))
    assert (objects("old"), objects("new")) == (['"kept"', '"lost"'], ['"new"', '"newer"'])
