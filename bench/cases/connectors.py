"""The HL7 and SQL connectors, beside plain loops that use confluent-kafka, a socket and psycopg.

A connector's CPU time is that of all its worker's processes, from the moment at which its task is running.
The baselines run in the benchmark's own process.
"""

import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import astuple, dataclass
from itertools import count as numbers
from typing import Any

import msgspec
from psycopg.rows import dict_row
from tests.support.oracle.ports import free_ports
from tests.support.postgres import Database
from tests.system.connect.worker_process import STRINGS

from bench.cases.baselines import beside_baseline
from bench.cases.connect import Worker, new_worker
from bench.cases.python_clients import end_offset, readings_database
from bench.cases.streams import write_readings
from bench.harness.contenders import Contender
from bench.harness.nodes import ROOT, TIMEOUT_S
from bench.harness.results import OURS, POSTGRES
from bench.programs import mllp
from bench.programs.client_features import eager_producer
from bench.programs.python_client import confluent_consumer, confluent_producer, produce
from bench.programs.readings import SQL_TYPES, Reading, reading
from ottla.client.blocking import Admin, Producer

_BATCH_SIZE = 500
_PLACEHOLDERS = ", ".join(["%s"] * len(SQL_TYPES))
_INSERT = f"insert into readings values ({_PLACEHOLDERS})"
_INSERT_SERIES = f"insert into readings select generate_series(1, %s::int){_PLACEHOLDERS[2:]}"
_PLAIN_JSON = {"key.converter": STRINGS, "value.converter": "JsonConverter"}
_PLAIN_JSON["value.converter.schemas.enable"] = "false"
_names = (f"connector-{number}" for number in numbers())


@dataclass
class _Stopwatch:
    """The CPU seconds that a `with` block took."""

    cpu_s: float = 0


@contextmanager
def _timed(clock: Callable[[], float] = time.process_time) -> Iterator[_Stopwatch]:
    stopwatch = _Stopwatch()
    before_s = clock()
    yield stopwatch
    stopwatch.cpu_s = clock() - before_s


@contextmanager
def _timed_connector(worker: Worker, kind: str, settings: Mapping[str, object]) -> Iterator[_Stopwatch]:
    name = next(_names)
    worker.put(name, kind, **_PLAIN_JSON | dict(settings))
    worker.expect(lambda: [task["state"] for task in worker.tasks(name)], equals=["RUNNING"])
    with _timed(lambda: worker.cpu_s) as stopwatch:
        yield stopwatch
    worker.request("DELETE", f"/connectors/{name}")


def _worker_and_topic(contender: Contender) -> tuple[Worker, str]:
    """Return the running worker, and a new topic on its broker."""

    @contextmanager
    def running() -> Iterator[Worker]:
        with new_worker(contender) as worker:
            yield worker.start()

    worker = contender.enter_once("worker", running())
    topic = f"{next(_names)}.readings"
    with Admin(bootstrap_servers=worker.bootstrap) as admin:
        admin.create_topic(topic, partitions=1, configs={"retention.ms": "-1"})
    return worker, topic


def _empty_table(contender: Contender) -> Database:
    database = contender.enter_once("database", readings_database())
    database.execute("truncate readings")
    return database


def _peer(verb: str, port: int, count: int) -> AbstractContextManager[subprocess.Popen[bytes]]:
    command = [sys.executable, "-m", "bench.programs.mllp", verb, str(port), str(count)]
    return subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE)


def _messages(consumer: Any, count: int) -> Iterator[list[Any]]:
    while count > 0:
        if messages := consumer.consume(min(count, _BATCH_SIZE), 1):
            count -= len(messages)
            yield messages


def _hl7_source(contender: Contender, library: str, count: int) -> float:
    worker, topic = _worker_and_topic(contender)
    (port,) = free_ports(1)

    def store(message: bytes) -> None:
        lines = message.decode().split("\r")
        segments = [[field.split("^") for field in line.split("|")] for line in lines]
        producer.produce(topic, msgspec.json.encode(segments), segments[2][3][0])
        producer.flush()

    if library == OURS:
        with _timed_connector(worker, "MllpSource", {"topic": topic, "port": port}) as stopwatch:
            mllp.send(port, mllp.admissions(count))
    else:
        producer = eager_producer(worker.bootstrap, topic)
        listener = socket.create_server(("127.0.0.1", port))
        with listener, _peer("send", port, count), _timed() as stopwatch:
            mllp.receive(listener, count, store)

    assert end_offset(worker.bootstrap, topic) == count, "the topic has each message once"
    return stopwatch.cpu_s


def _hl7_sink(contender: Contender, library: str, count: int) -> float:
    worker, topic = _worker_and_topic(contender)
    (port,) = free_ports(1)

    def write() -> None:
        with Producer(bootstrap_servers=worker.bootstrap) as producer:
            for message in mllp.admissions(count):
                producer.enqueue(topic, message)

    def committing(consumer: Any) -> Iterator[bytes]:
        """Commit each message once it is acknowledged, as the sink does."""
        for messages in _messages(consumer, count):
            for message in messages:
                yield message.value()
                consumer.commit(message, asynchronous=False)

    with _peer("receive", port, count) as receiver:
        assert receiver.stdout is not None
        receiver.stdout.readline()  # the receiver is now listening
        if library == OURS:
            settings = {"topics": topic, "host": "127.0.0.1", "port": port, "value.converter": STRINGS}
            with _timed_connector(worker, "MllpSink", settings) as stopwatch:
                write()
                receiver.wait(TIMEOUT_S)
        else:
            write()
            with closing(confluent_consumer(worker.bootstrap, topic)) as consumer, _timed() as stopwatch:
                mllp.send(port, committing(consumer))

    assert receiver.returncode == 0, "the receiver has each message"
    return stopwatch.cpu_s


def _sql_source(contender: Contender, library: str, count: int) -> float:
    worker, topic = _worker_and_topic(contender)
    database = _empty_table(contender)
    series = count, *astuple(reading(0))[1:]

    if library == OURS:
        settings = database.jdbc_keys() | {
            "topic.prefix": topic.removesuffix("readings"),
            "mode": "incrementing",
            "incrementing.ids.ascend": "true",
            "poll.interval.ms": "200",
        }
        with _timed_connector(worker, "JdbcSourceConnector", settings) as stopwatch:
            database.execute(_INSERT_SERIES, *series)
            worker.expect(lambda: end_offset(worker.bootstrap, topic), equals=count)
    else:
        database.execute(_INSERT_SERIES, *series)
        producer = confluent_producer(worker.bootstrap, topic, is_idempotent=True)
        with database.connect(row_factory=dict_row) as connection, _timed() as stopwatch:
            for row in connection.execute("select * from readings where id > 0 order by id"):
                produce(producer, topic, msgspec.json.encode(row), b"")
            producer.flush()
    return stopwatch.cpu_s


def _sql_sink(contender: Contender, library: str, count: int) -> float:
    worker, topic = _worker_and_topic(contender)
    database = _empty_table(contender)

    if library == OURS:
        settings = database.jdbc_keys() | {"topics": topic, "table.name.format": "readings"}
        with _timed_connector(worker, "JdbcSinkConnector", settings) as stopwatch:
            write_readings(worker.bootstrap, topic, range(count))
            worker.expect(lambda: database.execute("select max(id) from readings"), equals=[(count - 1,)])
    else:
        write_readings(worker.bootstrap, topic, range(count))
        decode = msgspec.json.Decoder(Reading).decode
        consumer = confluent_consumer(worker.bootstrap, topic)
        with closing(consumer), database.connect() as connection, _timed() as stopwatch:
            for messages in _messages(consumer, count):
                rows = [tuple(vars(decode(message.value())).values()) for message in messages]
                connection.cursor().executemany(_INSERT, rows)
                connection.commit()

    assert database.execute("select count(*) from readings") == [(count,)], "each record has a row"
    return stopwatch.cpu_s


CASES = [
    *beside_baseline("the HL7 source", _hl7_source, 500),
    *beside_baseline("the HL7 sink", _hl7_sink, 500),
    *beside_baseline("the SQL source", _sql_source, 5_000, needs=POSTGRES),
    *beside_baseline("the SQL sink's inserts", _sql_sink, 5_000, needs=POSTGRES),
]
