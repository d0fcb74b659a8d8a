"""Tests for the SQL connectors in a worker, covering the documented examples and outages."""

import json
import threading
from collections.abc import Iterator
from contextlib import suppress

import psycopg
import pytest

from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.postgres import Database, Postgres
from tests.system.connectors.deployment import OUTAGES, Deployment, deployed

pytestmark = pytest.mark.needs("postgres")
JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    directory = tmp_path_factory.mktemp("sql")
    with deployed(directory, exactly_once_source_support="enabled", **PLAIN_CONVERTERS) as running:
        yield running


def rows(database: Database, query: str) -> object:
    with suppress(psycopg.errors.UndefinedTable):
        return database.execute(query)
    return None


def test_the_documented_examples_work(deployment: Deployment, database: Database) -> None:
    database.execute("create table results (id serial, value real); insert into results values (1, 4.5)")
    deployment.kafka.produce("pulse", b'{"bed": 7, "bpm": 70}', b'{"bed": 7, "bpm": 72}')
    for block in blocks(ROOT / "docs/connectors/jdbc.md"):
        keys = dict(line.split("=", 1) for line in block.text.splitlines()) | database.jdbc_keys()
        deployment.worker.put(keys.pop("name"), keys.pop("connector.class"), **keys)
    deployment.worker.expect(lambda: rows(database, "select bed, bpm from pulse"), equals=[(7, 72)])
    (record,) = deployment.kafka.read("lab.results", 1, timeout_ms=60_000)
    assert json.loads(record.value or b"") == {"id": 1, "value": 4.5}


def insert_until(stop: threading.Event, database: Database, pause_s: float) -> None:
    """Writers with different pauses commit out of order."""
    insert = "insert into results (note) select 'a' from generate_series(1, 5); select pg_sleep({})"
    while not stop.wait(0.01):
        with suppress(psycopg.OperationalError):
            database.execute(insert.format(pause_s))


@pytest.mark.slow
@pytest.mark.parametrize("outage", OUTAGES)
def test_each_row_is_copied_once_and_in_order(
    deployment: Deployment, postgres: Postgres, database: Database, outage: str
) -> None:
    database.execute("""
        create table results (id serial primary key, note text);
        create table copy (arrival serial, id int, note text)
    """)
    worker, stop = deployment.worker, threading.Event()
    keys = database.jdbc_keys(deployment.through_network(postgres.port)) | JSON
    source = {"mode": "incrementing", "table.whitelist": "results", "poll.interval.ms": "20"}
    worker.put(f"from-{outage}", "JdbcSourceConnector", topic_prefix=outage, **source, **keys)
    sink = {"table.name.format": "copy", "offsets.table": "offsets"}
    worker.put(f"to-{outage}", "JdbcSinkConnector", topics=f"{outage}results", **sink, **keys)
    writers = [threading.Thread(target=insert_until, args=(stop, database, each)) for each in (0, 0.02, 0.3)]
    for writer in writers:
        writer.start()
    try:
        for _ in range(2):
            goal = database.execute("select count(*) + 200 from copy")
            worker.expect(lambda: database.execute("select count(*) from copy") >= goal)  # noqa: B023
            deployment.interrupt(outage, postgres)
    finally:
        stop.set()
        for writer in writers:
            writer.join()
    written = database.execute("select id from results order by id")
    worker.expect(lambda: database.execute("select max(id) from copy"), equals=written[-1:])
    assert database.execute("select id from copy order by arrival") == written
    for name in ("from", "to"):
        worker.request("DELETE", f"/connectors/{name}-{outage}")


@pytest.mark.slow
def test_bad_input_is_isolated_and_not_logged(deployment: Deployment, database: Database) -> None:
    database.execute("""
        create table notes (id serial primary key, note text);
        insert into notes (note) values ('a'), (repeat('hush', 1300000)), ('hush'), ('b');
        create table copy (id int, note text check (note <> 'hush'))
    """)
    keys = database.jdbc_keys() | JSON | {"errors.tolerance": "all", "errors.log.enable": "true"}
    keys["errors.deadletterqueue.topic.name"] = "failed"
    worker = deployment.worker
    worker.put("notes", "JdbcSourceConnector", mode="incrementing", table_whitelist="notes", **keys)
    worker.put("copy", "JdbcSinkConnector", topics="notes", table_name_format="copy", **keys)
    worker.expect(lambda: database.execute("select note from copy"), equals=[("a",), ("b",)])
    assert len(deployment.kafka.read("failed")) == 2
    assert "hush" not in worker.log


def test_the_status_shows_why_a_sink_is_waiting_as_soon_as_its_database_is_down(
    deployment: Deployment, postgres: Postgres, database: Database
) -> None:
    worker = deployment.worker
    deployment.kafka.produce("beds", b'{"bed": 7}')
    worker.put("beds", "JdbcSinkConnector", topics="beds", auto_create=True, **database.jdbc_keys() | JSON)
    worker.expect(lambda: rows(database, "select bed from beds"))

    postgres.stop()
    try:
        deployment.kafka.produce("beds", b'{"bed": 8}', b'{"bed": 9}')
        trace = worker.expect(lambda: worker.trace("beds"))
    finally:
        postgres.start()
    assert trace.startswith("The task is waiting for the sink's write and will retry. ")
    assert "is not available" in trace

    worker.expect(lambda: worker.trace("beds"), equals="")
    worker.request("DELETE", "/connectors/beds")
