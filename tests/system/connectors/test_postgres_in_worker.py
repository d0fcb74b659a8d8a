"""Tests for CDC in a worker, covering the documented examples and outages."""

import json
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import psycopg
import pytest
from sqlalchemy.exc import IntegrityError

from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from ottla.testing import broker
from ottla.testing.registries import schema_registry
from tests.docs.page import blocks
from tests.support.console import console
from tests.support.paths import ROOT
from tests.support.postgres import PASSWORD, USER, Database, Postgres
from tests.system.connect.worker_process import WorkerProcess
from tests.system.connectors.debezium_cases import CONNECTOR
from tests.system.connectors.deployment import OUTAGES, Deployment, deployed

pytestmark = pytest.mark.needs("postgres")
JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
ROWS = 5_000
EXAMPLE, *ADDITIONS = (
    dict(line.split("=", 1) for line in block.text.splitlines())
    for block in blocks(ROOT / "docs/connectors/cdc.md")
    if block.language == "properties"
)
(FULL_IDENTITY,) = re.findall(r"`(ALTER TABLE beds .*?)`", (ROOT / "docs/connectors/cdc.md").read_text())


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    directory = tmp_path_factory.mktemp("capture")
    with deployed(directory, exactly_once_source_support="enabled", **PLAIN_CONVERTERS) as running:
        yield running


def values(deployment: Deployment, topic: str, count: int | None = None) -> list[Any]:
    return [
        json.loads(each.value or b"null") for each in deployment.kafka.read(topic, count, timeout_ms=120_000)
    ]


def tolerant(topic: str) -> dict[str, str]:
    return {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": topic}


def test_the_documented_examples_work(deployment: Deployment, database: Database) -> None:
    database.execute("""
        create table beds as select 7 id;
        create table outbox as
            select 1 id, 'stay' aggregatetype, 7 aggregateid, '{"bed": 7}'::jsonb payload, now() created_at
    """)
    database.execute(FULL_IDENTITY)
    for number, more in enumerate(ADDITIONS):
        keys = EXAMPLE | more | database.capture_keys()
        keys |= dict.fromkeys(("name", "slot.name", "publication.name"), f"example_{number}")
        deployment.worker.put(keys.pop("name"), keys.pop("connector.class"), **keys)
    assert values(deployment, "hospital.public.beds", 1) == [{"id": 7, "__op": "r"}]
    assert values(deployment, "outbox.event.stay", 1) == [{"bed": 7}]
    for number in range(len(ADDITIONS)):
        deployment.worker.request("DELETE", f"/connectors/example_{number}")


def test_the_outbox_recipe_publishes_only_committed_events_in_order(
    deployment: Deployment, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    url = f"postgresql+psycopg://{USER}:{PASSWORD}@127.0.0.1:{database.port}/{database.name}"
    monkeypatch.setenv("DATABASE_URL", url)
    recipe: dict[str, Any] = {}
    *_, outbox = blocks(ROOT / "docs/clients/recipes.md")
    exec(outbox.text, recipe)
    for bed in range(7):  # for the snapshot
        recipe["admit"]("ana", bed)
    keys = EXAMPLE | ADDITIONS[-1] | database.capture_keys() | {"slot.name": "outbox_recipe"}
    deployment.worker.put(keys.pop("name"), keys.pop("connector.class"), **keys)
    recipe["admit"]("ana", 7)
    assert deployment.kafka.read("outbox.event.admission", 1, timeout_ms=120_000)[0].header("id")
    with pytest.raises(IntegrityError):
        recipe["admit"]("luis", 7)
    recipe["admit"]("ana", 8)
    recipe["engine"].dispose()
    assert values(deployment, "outbox.event.admission", 9) == [{"bed": bed} for bed in range(9)]
    created = database.execute("select floor(extract(epoch from created_at) * 1000) from outbox order by id")
    events = deployment.kafka.read("outbox.event.admission", 9)
    assert [(event.key, event.timestamp) for event in events] == [(b"ana", ms) for (ms,) in created]
    deployment.worker.request("DELETE", "/connectors/hospital")


def test_a_renamed_connector_with_the_old_offsets_repeats_nothing(
    deployment: Deployment, database: Database
) -> None:
    database.execute("create table t (id int primary key); insert into t values (1)")
    worker = deployment.worker
    keys = database.capture_keys() | JSON | {"topic.prefix": "moved", "slot.name": "moved"}
    worker.put("old", CONNECTOR, **keys)
    values(deployment, "moved.public.t", 1)
    worker.request("PUT", "/connectors/old/stop")
    worker.expect(lambda: worker.tasks("old") == [])
    _, offsets = worker.request("GET", "/connectors/old/offsets")
    new = {"name": "new", "config": keys | {"connector.class": CONNECTOR}, "initial_state": "STOPPED"}
    worker.expect(lambda: worker.request("POST", "/connectors", new)[0], equals=201)
    worker.expect(lambda: worker.request("PATCH", "/connectors/new/offsets", offsets)[0], equals=200)
    worker.request("PUT", "/connectors/new/resume")
    database.execute("insert into t values (2)")
    assert [event["after"]["id"] for event in values(deployment, "moved.public.t", 2)] == [1, 2]
    for name in ("old", "new"):
        worker.request("DELETE", f"/connectors/{name}")


def test_the_status_of_a_running_task_includes_its_warning(
    deployment: Deployment, database: Database
) -> None:
    database.execute("create table doses (id int primary key, twice int generated always as (2 * id) stored)")
    worker = deployment.worker
    worker.put("doses", CONNECTOR, topic_prefix="doses", slot_name="doses", **database.capture_keys(), **JSON)
    worker.expect(lambda: any("public.doses" in task.get("trace", "") for task in worker.tasks("doses")))
    assert worker.tasks("doses")[0]["state"] == "RUNNING"
    assert str(worker.request("GET", "/ottla/overview")).count("public.doses (") == 1
    worker.request("DELETE", "/connectors/doses")


def test_the_cli_and_the_console_can_dismiss_a_warning_and_request_a_snapshot(
    deployment: Deployment, database: Database
) -> None:
    def ottla(*arguments: str) -> str:
        command = [sys.executable, "-m", "ottla", "connect", *arguments, "--connect", worker.url]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout

    database.execute("create table orders (id int primary key); insert into orders values (1)")
    worker = deployment.worker
    worker.put("orders", CONNECTOR, topic_prefix="o", slot_name="orders", **database.capture_keys(), **JSON)
    values(deployment, "o.public.orders", 1)
    database.execute("alter table orders add dose int default 5")
    worker.expect(lambda: "new column dose" in worker.tasks("orders")[0].get("trace", ""))
    with urlopen(f"{worker.url}/metrics") as metrics:
        assert re.search(r'task_warning{.*warning=".*public.orders.*} 1', metrics.read().decode())
    assert "does not capture a table named public.order." in ottla(
        "snapshot", "orders", "public.order", "--yes"
    )
    assert "warnings will clear" in ottla("dismiss", "orders")
    worker.expect(
        lambda: [(task["state"], task.get("trace")) for task in worker.tasks("orders")],
        equals=[("RUNNING", None)],
    )
    assert '"status": "requested"' in ottla("snapshot", "orders", "public.orders", "--yes", "--json")
    assert [event["after"] for event in values(deployment, "o.public.orders", 2)] == [
        {"id": 1},
        {"id": 1, "dose": 5},
    ]
    with console(deployment.kafka.bootstrap, {"connect.url": worker.url}) as visitor:
        assert "Take a snapshot" in visitor.get("/connectors/orders").text
        visitor.post("/connectors/orders/requests", action="snapshot", tables="public.orders")
    assert [event["op"] for event in values(deployment, "o.public.orders", 3)] == ["r"] * 3
    worker.expect(lambda: "snapshot_request" not in str(worker.request("GET", "/connectors/orders/offsets")))
    worker.request("DELETE", "/connectors/orders")


def test_a_tolerated_invalid_change_is_reported_without_stopping_other_tables(
    deployment: Deployment, database: Database
) -> None:
    def warned() -> set[str]:
        running = [task for task in worker.tasks("one") if task["state"] == "RUNNING"]
        return set(re.findall(r"public\.(\w+) \(some of its changes", str(running)))

    database.execute("""
        create table early (id int primary key, mg numeric(5, 2)); insert into early values (1, 'NaN');
        create table nan (id int primary key, mg numeric(5, 2));
        create table large (id int primary key, note text);
        create table retyped (id int primary key, code text); insert into retyped values (1, '1');
        create table healthy (id int primary key); insert into healthy values (1)
    """)
    worker = deployment.worker
    with schema_registry(deployment.kafka) as url:
        avro = {"value.converter": "AvroConverter", "value.converter.schema.registry.url": url}
        keys = database.capture_keys() | avro | tolerant("failed.one")
        worker.put("one", CONNECTOR, topic_prefix="one", slot_name="one", **keys)
        deployment.kafka.read("one.public.healthy", 1, timeout_ms=60_000)
        database.execute("""
            insert into nan values (1, 'NaN');
            insert into large values (1, repeat('hush', 1300000));
            alter table retyped alter code type int using code::int; insert into retyped values (2, 2);
            insert into healthy values (2)
        """)
        deployment.kafka.read("one.public.healthy", 2, timeout_ms=60_000)
        assert len(deployment.kafka.read("failed.one", 4)) == 4
        worker.expect(warned, equals={"early", "nan", "large", "retyped"})
        worker.request("DELETE", "/connectors/one")


def test_a_tolerated_missing_topic_is_reported_without_stopping_other_tables(
    database: Database, tmp_path: Path
) -> None:
    database.execute("""
        create table homeless (id int primary key); insert into homeless values (1);
        create table healthy (id int primary key); insert into healthy values (1)
    """)
    standalone = {"offset.storage.file.filename": str(tmp_path / "offsets")}
    with (
        broker(auto_create_topics_enable=False) as kafka,
        WorkerProcess(tmp_path, kafka.bootstrap, standalone) as worker,
    ):
        topic = kafka.topic()
        routing = {
            "transforms": "route",
            "transforms.route.type": "RegexRouter",
            "transforms.route.regex": ".*healthy",
            "transforms.route.replacement": topic,
        }
        keys = database.capture_keys() | JSON | routing | tolerant("failed.lost")
        worker.start().put("lost", CONNECTOR, topic_prefix="lost", slot_name="lost", **keys)
        worker.expect(lambda: "public.homeless (some of its changes" in worker.trace("lost"))
        database.execute("insert into homeless values (2); insert into healthy values (2)")
        assert len(kafka.read(topic, 2, timeout_ms=60_000)) == 2
        assert len(kafka.read("failed.lost", 2)) == 2


def test_a_stuck_task_still_reports_the_transaction_it_is_waiting_for(
    deployment: Deployment, database: Database, tmp_path: Path
) -> None:
    database.execute("create table beds (id int primary key)")
    keys = {"offset.storage.file.filename": str(tmp_path / "offsets"), "task.stuck.timeout.ms": "3000"}
    with WorkerProcess(tmp_path, deployment.kafka.bootstrap, keys) as worker, database.connect() as writer:
        writer.execute("insert into beds values (1)")
        worker.start().put("waits", CONNECTOR, topic_prefix="w", slot_name="w", **database.capture_keys())
        worker.expect(lambda: re.search(rf"stuck.*process {writer.info.backend_pid}", worker.trace("waits")))


def change_until(stop: threading.Event, database: Database) -> None:
    """Change rows, ever more slowly, so that a busy machine does not build a backlog without limit."""
    for turn in count():
        if stop.wait(max(0.05, turn / 500)):
            return
        at = turn * 7919 % ROWS
        with suppress(psycopg.OperationalError):
            database.execute(f"""
                update beds set version = version + 1 where id between {at} and {at + 20};
                delete from beds where id = {at + 1};
                update beds set id = -id where id = {at + 2};
                insert into beds values ({ROWS + 100 + turn}, 0)
            """)


def replayed(events: list[Any]) -> dict[int, int]:
    """Return the version of each row. Fails if a change is missing, repeated or out of order."""
    rows: dict[int, int] = {}
    deleted = set[int]()
    for event in filter(None, events):
        if event["op"] == "d":
            bed = event["before"]["id"]
            assert bed not in deleted, event
            deleted.add(bed)
            rows.pop(bed, None)  # a resumed snapshot sends the deletes of unread rows too
        else:
            bed, version = event["after"]["id"], event["after"]["version"]
            assert rows.get(bed) == (version - 1 if event["op"] == "u" else None), event
            rows[bed] = version
    return rows


@pytest.mark.slow
@pytest.mark.parametrize("outage", OUTAGES)
def test_each_change_arrives_once_despite_outages_during_and_after_the_snapshot(
    deployment: Deployment, postgres: Postgres, database: Database, outage: str
) -> None:
    database.execute(
        "create table beds (id int primary key, version int, note text default repeat('x', 500))"
    )
    database.execute(f"insert into beds select generate_series(1, {ROWS}), 0")
    worker, stop, topic = deployment.worker, threading.Event(), f"{outage}.public.beds"
    writer = threading.Thread(target=change_until, args=(stop, database))
    writer.start()
    try:
        keys = database.capture_keys(deployment.through_network(postgres.port)) | JSON
        worker.put(outage, CONNECTOR, topic_prefix=outage, slot_name=outage, max_batch_size=10, **keys)
        for arrived in (100, ROWS + 300):
            deployment.kafka.read(topic, arrived, timeout_ms=180_000)
            deployment.interrupt(outage, postgres)
    finally:
        stop.set()
        writer.join()
    database.execute("create table last as select 1")
    values(deployment, f"{outage}.public.last", 1)
    events = values(deployment, topic)
    assert replayed(events) == dict(database.execute("select id, version from beds"))
    if outage == "worker":  # in the other outages, buffers may have had the rest of the snapshot
        assert len({each["source"]["lsn"] for each in events if each and each["op"] == "r"}) > 1
    worker.request("DELETE", f"/connectors/{outage}")


@pytest.mark.slow
def test_a_delete_after_an_unstored_offset_is_not_lost_in_at_least_once_mode(
    database: Database, tmp_path: Path
) -> None:
    database.execute("create table beds (id int primary key); insert into beds values (1), (2)")
    with deployed(tmp_path, offset_flush_interval_ms="15000") as deployment:
        keys = database.capture_keys() | JSON | {"status.update.interval.ms": "100", "slot.retention.ms": "0"}
        deployment.worker.put("beds", CONNECTOR, topic_prefix="db", slot_name="repeats", **keys)
        values(deployment, "db.public.beds", 2)
        deployment.worker.stop(signal.SIGKILL)
        database.execute("delete from beds where id = 1")
        ((end,),) = database.execute("select pg_current_wal_lsn()")
        deployment.worker.start()
        query = "select confirmed_flush_lsn >= %s from pg_replication_slots where slot_name = 'repeats'"
        deployment.worker.expect(lambda: database.execute(query, end), equals=[(True,)])
        events = [
            (each["op"], each["before"] or each["after"])
            for each in values(deployment, "db.public.beds")
            if each
        ]
    assert events == [("r", {"id": 1}), ("r", {"id": 2}), ("d", {"id": 1}), ("r", {"id": 2})]


@pytest.mark.slow
def test_bad_input_is_isolated_and_not_logged(deployment: Deployment, database: Database) -> None:
    database.execute("""
        create table notes (id text primary key, note text, mg numeric);
        insert into notes values
            ('a hush', repeat('hush', 1300000), 1), ('b hush', 'hush', 'NaN'), ('c', 'ok', 1)
    """)
    keys = database.capture_keys() | JSON | {"errors.tolerance": "all", "errors.log.enable": "true"}
    keys["errors.deadletterqueue.topic.name"] = "failed"
    deployment.worker.put("notes", CONNECTOR, topic_prefix="bad", slot_name="bad", **keys)
    assert values(deployment, "bad.public.notes", 1)[0]["after"]["note"] == "ok"
    assert len(deployment.kafka.read("failed", 2)) == 2
    assert "hush" not in deployment.worker.log
