"""Tests that each procedure in docs/operations/privacy.md erases a name from the files that contained it."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import Producer

from tests.cli.kafka.our_tools import output_of
from tests.docs.page_runner import PageRunner
from tests.docs.sections import Sections
from tests.docs.test_pages import checkout
from tests.support.http_calls import call
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import PASSWORD, USER, postgres_server
from tests.support.waiting import wait_for_output, wait_until
from tests.system.connectors.mosquitto import Device, Mosquitto

pytestmark = pytest.mark.slow

NAME, OTHER = "Zacarias Quixote", "Ana Garcia"
APPLICATION = """
import sys
from ottla.streams import App, Topic

app = App("ward", bootstrap_servers=sys.argv[1], state_dir=sys.argv[2])
app.table(Topic("names", key=str, value=str), name="names")
app.stream(Topic("visits", key=str, value=str)).group_by(str.strip, key=str).count("visits")
app.run()
"""


def holders(folder: Path, text: str = NAME) -> list[Path]:
    found = []
    for path in folder.rglob("*"):
        with suppress(OSError):  # a folder, or a segment that was just deleted
            found += [path] * (text.encode() in path.read_bytes())
    return found


class Node:
    """A node that checks its logs often."""

    def __init__(self, directory: Path) -> None:
        self.data, self.address = directory / "data", f"localhost:{free_ports(1)[0]}"

    def tool(self, name: str, *arguments: str) -> str:
        done = output_of([name, "--bootstrap-server", self.address, *arguments], [], {})
        assert done.code == 0, done.err
        return done.out

    def create(self, topic: str, policy: str = "delete") -> None:
        self.tool("kafka-topics", "--create", "--topic", topic, "--config", f"cleanup.policy={policy}")

    def send(self, topic: str, *records: tuple[str, str | None]) -> None:
        producer = Producer({"bootstrap.servers": self.address})
        for key, value in records:
            producer.produce(topic, value, key)
        assert producer.flush(60) == 0

    def has(self, topic: str, text: str = NAME) -> bool:
        return any(holders(folder, text) for folder in self.data.glob(f"{topic}-0"))


@contextmanager
def running(output: Path, *arguments: object) -> Iterator["subprocess.Popen[bytes]"]:
    with output.open("ab") as file:
        process = subprocess.Popen([sys.executable, *map(str, arguments)], stdout=file, stderr=file)
    try:
        yield process
    finally:
        process.terminate()
        process.wait()


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    node = Node(tmp_path / "node")
    keys = ("log.cleaner.backoff.ms", "log.retention.check.interval.ms", "log.segment.delete.delay.ms")
    options = [f"--port={node.address.partition(':')[2]}", *(f"--override={key}=200" for key in keys)]
    with running(tmp_path / "node.log", "-m", "ottla", "start", node.data, *options) as process:
        wait_for_output(process, tmp_path / "node.log", "Kafka Server started")
        yield node
    assert NAME not in (tmp_path / "node.log").read_text()


@pytest.fixture
def page(tmp_path: Path) -> Iterator[Sections]:
    """The page, with a second in place of its day and its hour."""
    (tmp_path / "checkout").mkdir()
    runner = PageRunner(
        checkout(tmp_path / "checkout"),
        lambda text: text.replace("86400000", "1000").replace("3600000", "1000"),
    )
    yield Sections(ROOT / "docs/operations/privacy.md", runner)
    runner.close()


def test_a_tombstone_erases_only_its_key_from_a_compacted_topic(node: Node, page: Sections) -> None:
    node.create("patients", "compact")
    node.send("patients", ("urn:P-1", NAME), ("P-2", OTHER))
    assert node.has("patients")
    page.run("Compacted topics", brokers=node.address, topic="patients", key="urn:P-1")
    wait_until(partial(holders, node.data), equals=[])
    assert node.has("patients", OTHER)
    assert node.has("patients", "P-1")
    assert "No file has the name" in page.run("Check it", name=f"'{NAME}'", folders=node.data)
    assert "patients-0" in page.run("Check it", name=f"'{OTHER}'", folders=node.data)


def test_an_erased_name_disappears_from_a_backup_after_the_retention_period(
    node: Node, page: Sections, tmp_path: Path
) -> None:
    node.create("patients", "compact")
    node.send("patients", ("P-1", NAME), ("P-2", OTHER))
    backup = tmp_path / "backup"
    options = ("--follow", "--keep", "10s", "--no-encryption")
    with running(tmp_path / "backup.log", "-m", "ottla", "backup", "run", backup, node.address, *options):
        wait_until(partial(holders, backup))
        page.run("Compacted topics", brokers=node.address, topic="patients", key="P-1")
        wait_until(partial(holders, backup), equals=[])
    assert holders(backup, OTHER)
    assert NAME not in (tmp_path / "backup.log").read_text()


def test_an_unreadable_directory_is_not_reported_as_clean(page: Sections, tmp_path: Path) -> None:
    assert "No file has the name" not in page.run("Check it", name="Ana", folders=tmp_path / "missing")


def test_the_search_finds_a_json_escaped_name(page: Sections, tmp_path: Path) -> None:
    (tmp_path / "patient.json").write_text(json.dumps({"family": "Muñoz"}))
    assert "patient.json" in page.run("Check it", name="Muñoz", folders=tmp_path / "patient.json")


def test_deleted_records_stay_in_the_newest_segment_until_it_expires(node: Node, page: Sections) -> None:
    node.create("dead-letters")
    node.send("dead-letters", ("P-1", NAME))
    page.run("Other topics", 1, brokers=node.address, topic="dead-letters")
    assert node.tool("kafka-get-offsets", "--topic", "dead-letters", "--time", "earliest").endswith(":1\n")
    assert node.has("dead-letters")
    page.run("Other topics", 0)
    wait_until(partial(holders, node.data), equals=[], timeout_s=120)


def test_a_name_is_erased_from_the_changelog_by_compaction_and_from_lmdb_by_deletion(
    node: Node, page: Sections, tmp_path: Path
) -> None:
    state, changelog = tmp_path / "state", "ward-names-changelog"
    application = partial(running, tmp_path / "ward.log", "-c", APPLICATION, node.address, state)
    for topic in ("names", "visits"):
        node.create(topic, "compact")
    node.send("names", ("P-1", NAME), ("P-2", OTHER))
    with application():
        wait_until(lambda: holders(state) and node.has(changelog), details=(tmp_path / "ward.log").read_text)
        page.run("Compacted topics", brokers=node.address, topic="names", key="P-1")
        wait_until(lambda: not node.has("names"))
        assert node.has(changelog)
        page.run("Compacted topics", 0, topic=changelog)
        wait_until(lambda: not node.has(changelog))
    assert [path.name for path in holders(state)] == ["data.mdb"]
    page.run("Streams", 1, state_dir=state, application="ward")
    with application():
        wait_until(partial(holders, state, OTHER))
    assert not holders(state)
    assert NAME not in (tmp_path / "ward.log").read_text()


def test_a_name_disappears_from_a_busy_repartition_topic_when_its_segment_rolls(
    node: Node, page: Sections, tmp_path: Path
) -> None:
    for topic in ("names", "visits"):
        node.create(topic)
    node.send("visits", ("V-1", NAME))
    with running(tmp_path / "ward.log", "-c", APPLICATION, node.address, tmp_path / "state"):
        (folder,) = wait_until(lambda: list(node.data.glob("ward-*-repartition-0")))
        wait_until(partial(holders, folder))
        page.run("Streams", 0, brokers=node.address, topic=folder.name.removesuffix("-0"))

        def visit_and_search() -> list[Path]:
            node.send("visits", ("V-2", OTHER))
            return holders(folder)

        wait_until(visit_and_search, equals=[], timeout_s=180, interval_s=0.5)


def test_a_file_name_can_be_erased_from_connect_offsets(node: Node, page: Sections, tmp_path: Path) -> None:
    (folder := tmp_path / "exports").mkdir()
    (folder / f"{NAME}.txt").write_text("a line\n")
    (port,) = free_ports(1)
    options = [f"--bootstrap-server={node.address}", f"--port={port}", f"--override=allowed.paths={folder}"]
    connector, headers = f"http://localhost:{port}/connectors/exports", {"Content-Type": "application/json"}
    config = json.dumps({"connector.class": "FolderSource", "folder": str(folder), "topic": "lines"}).encode()
    with running(tmp_path / "connect.log", "-m", "ottla", "connect", "start", *options) as process:
        wait_for_output(process, tmp_path / "connect.log", "Connect is ready")
        created = call(f"{connector}/config", "PUT", config, headers=headers)
        assert created.status == 201, created.body
        wait_until(lambda: node.has("connect-offsets"))
        call(f"{connector}/stop", "PUT")
        wait_until(lambda: call(f"{connector}/offsets", "DELETE").status, equals=200, interval_s=0.5)
    page.run("Compacted topics", 0, brokers=node.address, topic="connect-offsets")
    node.tool(
        "kafka-configs", "--alter", "--topic", "connect-offsets", "--add-config", "delete.retention.ms=1"
    )
    wait_until(lambda: not node.has("connect-offsets"))


@pytest.mark.needs("postgres", "psql")
def test_a_deleted_row_is_erased_from_postgresql_tables_statistics_and_wal(page: Sections) -> None:
    with postgres_server() as server:
        database = server.database()
        for table in ("patients", "outbox"):
            database.execute(f"create table {table} (id int primary key, name text)")
            database.execute(f"insert into {table} values (1, %s), (2, %s), (3, 'Luis')", NAME, OTHER)
            database.execute(f"analyze {table}")
            database.execute(f"delete from {table} where id = 1")
        database.execute("checkpoint")
        assert {path.parent.name for path in holders(server.directory)} > {"pg_wal"}
        page.run(
            "Databases", database=f"postgresql://{USER}:{PASSWORD}@127.0.0.1:{server.port}/{database.name}"
        )
        assert holders(server.directory) == []
        assert holders(server.directory, OTHER)


@pytest.mark.needs("mosquitto_pub")
def test_delivered_and_cleared_messages_are_erased_from_the_mosquitto_file(
    page: Sections, tmp_path: Path
) -> None:
    (folder := tmp_path / "mosquitto").mkdir()
    with Mosquitto(folder, "persistence true", "autosave_interval 1") as server:
        subscribe = [
            "mosquitto_sub",
            "-p",
            str(server.port),
            "-c",
            "-i",
            "connect",
            "-q",
            "1",
            "-t",
            "waiting",
        ]
        subprocess.run([*subscribe, "-E"], check=True)
        device = Device(server.port)
        device.publish("ward/A1/patient", [NAME.encode()], retain=True)
        device.publish("waiting", [OTHER.encode()])
        device.client.disconnect()
        device.client.loop_stop()
        wait_until(lambda: holders(folder) and holders(folder, OTHER))
        page.run("MQTT", mqtt=f"127.0.0.1:{server.port}")
        subprocess.run([*subscribe, "-C", "1"], check=True, capture_output=True)
        wait_until(lambda: holders(folder) + holders(folder, OTHER), equals=[])
