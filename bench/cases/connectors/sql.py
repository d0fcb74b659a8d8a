"""The SQL connectors beside SQLAlchemy, with PostgreSQL, rows of 100 bytes, and JSON without schemas."""

import json
from collections.abc import Iterator
from contextlib import contextmanager

import sqlalchemy as sa
from tests.support.postgres import Database, postgres_server
from tests.support.waiting import wait_until

from bench.cases.beside_library import OURS, TOPIC, own_cpu_s, produce, rates, running_worker, worker_cpu_s
from bench.cases.case import case
from bench.cases.connect import Worker
from bench.contenders import Contender
from bench.figures import Figures
from ottla.client.blocking import Consumer

_ROWS = 100_000
_NOTE = "7" * 80
PLAIN_JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}
CREATE = "create table results (id bigint primary key, bpm int, note text)"


def insert(database: Database, first: int, last: int) -> None:
    database.execute(f"insert into results select generate_series({first}, {last}), 72, '{_NOTE}'")


def wait_for_records(worker: Worker, topic: str, count: int) -> None:
    with Consumer(topic, bootstrap_servers=worker.bootstrap, auto_offset_reset="earliest") as consumer:
        next(record for record in consumer if record.offset == count - 1)


@contextmanager
def _running(contender: Contender) -> Iterator[tuple[Worker, Database, sa.Connection, int]]:
    with postgres_server() as server, running_worker(contender) as worker:
        database = server.database()
        database.execute(CREATE)
        engine = sa.create_engine("postgresql+psycopg://", creator=database.connect, poolclass=sa.NullPool)
        with engine.connect() as connection:
            yield worker, database, connection, int(_ROWS * contender.scale)


@case("SQL source", OURS)
def source(contender: Contender) -> Figures:
    with _running(contender) as (worker, database, connection, count):

        def with_connector(first: int, last: int) -> None:
            insert(database, first, last)
            wait_for_records(worker, TOPIC, last + 1)

        def with_library() -> None:
            for row in connection.execute(sa.text("select * from results").execution_options(yield_per=100)):
                json.dumps(row._asdict())

        keys = {"query": "select * from results", "incrementing.column.name": "id", "poll.interval.ms": "100"}
        keys |= database.jdbc_keys() | PLAIN_JSON
        worker.put("source", "JdbcSourceConnector", mode="incrementing", topic_prefix=TOPIC, **keys)
        with_connector(0, 0)
        connector_s = worker_cpu_s(worker, lambda: with_connector(1, count))
        return rates(count, connector_s=connector_s, library_s=own_cpu_s(with_library))


@case("SQL sink", OURS)
def sink(contender: Contender) -> Figures:
    with _running(contender) as (worker, database, connection, count):
        values = [json.dumps({"id": at, "bpm": 72, "note": _NOTE}).encode() for at in range(count + 1)]

        def with_connector(start: int, end: int) -> None:
            produce(worker, values[start:end])
            query = "select max(id) from results"
            wait_until(lambda: database.execute(query), equals=[(end - 1,)], interval_s=0.2, timeout_s=600)

        def with_library() -> None:
            statement = sa.text("insert into results values (:id, :bpm, :note)")
            for start in range(0, count, 500):
                connection.execute(statement, [json.loads(each) for each in values[start : start + 500]])
                connection.commit()

        keys = database.jdbc_keys() | PLAIN_JSON
        worker.put("sink", "JdbcSinkConnector", topics=TOPIC, table_name_format="results", **keys)
        with_connector(0, 1)
        connector_s = worker_cpu_s(worker, lambda: with_connector(1, count + 1))
        database.execute("truncate results")
        return rates(count, connector_s=connector_s, library_s=own_cpu_s(with_library))


CASES = [source, sink]
