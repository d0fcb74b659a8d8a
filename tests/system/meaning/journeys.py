"""What one record can't show: joins, deletes, the order of updates, and a topic's keys across an upgrade.

Each journey returns its problems, as a cell of the matrix does.
"""

import asyncio
import json
from contextlib import suppress
from itertools import combinations_with_replacement

from ottla.connect import ConnectError
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from ottla.streams import App, Topic, TopologyError, TopologyTestDriver
from ottla.testing import SourceDriver
from tests.connect.tasks.running import Lines, Storage, line, runner, running, until
from tests.system.connectors.test_postgres import drop_slots
from tests.system.meaning.facts import PATIENT
from tests.system.meaning.feeds import source_class
from tests.system.meaning.writers import WRITERS

_PATIENTS = [f"{number:03}".encode() for number in range(10)]
_WITH_PATIENT_KEYS = ("outbox", "HL7 message", "webhook", "producer")
_EARLIER_WORKER = {
    f"{part}.converter{key}": text
    for part in ("key", "value")
    for key, text in {"": "JsonConverter", ".schemas.enable": "false"}.items()
}
_ROWS = 300


def joins(world):
    """Join the writers in pairs. Default keys must all match, and others must match or stop."""
    sides = [
        (f"{name} with {converter}", WRITERS[name].write(world, converter, []), converter == "default")
        for name in _WITH_PATIENT_KEYS
        for converter in ("default", "JSON with schemas")
        if converter in WRITERS[name].converters
    ]

    problems = []
    for (one, row, is_default), (other, event, is_other_default) in combinations_with_replacement(sides, 2):
        try:
            matches = _count_matches(row, event)
        except TopologyError:
            matches = 0 if is_default and is_other_default else len(_PATIENTS)
        if matches != len(_PATIENTS):
            problems.append(f"{one} > {other}: {matches} of {len(_PATIENTS)} joined")
    return problems


def _count_matches(row, event):
    matches = []
    app = App("join")
    table = app.table(Topic("rows", key=str, value=bytes))
    app.stream(Topic("events", key=str, value=bytes)).join(table, lambda *_: b"").foreach(
        lambda key, _: matches.append(key)
    )

    driver = TopologyTestDriver(app)
    for topic, record in (("rows", row), ("events", event)):
        keys = (record.key.replace(PATIENT.encode(), patient) for patient in _PATIENTS)
        driver.send_records(record._replace(topic=topic, key=key, timestamp=0) for key in keys)
    return len(matches)


def captured_delete(world):
    """Capture a row and its delete, unwrap both, and apply them to a table in Streams."""
    database = world.postgres.database()
    database.execute("create table stays (id text primary key, bed int); insert into stays values ('007', 7)")
    settings = database.capture_keys() | {
        "topic.prefix": "db",
        "slot.name": database.name,
        "table.include.list": "public.stays",
        "transforms": "row",
        "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState",
    }
    with SourceDriver("PostgresConnector", settings, timeout_ms=60_000) as source:
        records = source.read_records(1)
        database.execute("delete from stays")
        records += source.read_records(1)
    drop_slots(database)

    app = App("stays")
    table = app.table(Topic("db.public.stays", key=str, value=bytes), name="stays")
    driver = TopologyTestDriver(app)
    driver.send_records(records)
    return [f"the deleted row is still in the table as {row}" for row in dict(driver.query(table)).values()]


def polled_copy(world):
    """Poll two versions of each row into three partitions, and apply those in the worst order."""
    database = world.postgres.database()
    topic = world.kafka.topic(3, name=world.new_name())
    database.execute(f"create table {topic} (id int primary key, version int, note text)")
    database.execute(f"insert into {topic} select generate_series(1, {_ROWS}), 0, ''")
    settings = {**database.jdbc_keys(), "mode": "bulk", "poll.interval.ms": "600000"}

    for version in (1, 2):
        database.execute(f"update {topic} set version = {version}, note = repeat('x', {version * 500})")
        _run(world, source_class("JdbcSourceConnector").from_properties(settings), _ROWS, PLAIN_CONVERTERS)

    stale = set()
    records = world.kafka.read(topic, 2 * _ROWS)
    for order in (1, -1):
        rows = [json.loads(record.value) for record in sorted(records, key=lambda r: order * r.partition)]
        stale |= {id_ for id_, version in {row["id"]: row["version"] for row in rows}.items() if version != 2}
    return [f"{len(stale)} of {_ROWS} rows are stale"] if stale else []


def upgrade(world):
    """Write one patient's records before and after the worker's converter changes."""
    topic = world.kafka.topic(name=world.new_name())
    for worker in (_EARLIER_WORKER, PLAIN_CONVERTERS):
        source = Lines()
        source.records = [line(topic, {"bed": 7}, 1, PATIENT)]
        with suppress(ConnectError):
            _run(world, source, 1, worker)

    keys = {record.key for record in world.kafka.read(topic)}
    return [] if len(keys) == 1 else [f"one patient has the keys {sorted(keys)}"]


def _run(world, source, count, worker):
    async def run():
        try:
            async with running(runner(world.kafka.bootstrap, source, None, worker, Storage())) as task:
                await until(lambda: task.progress.records == count)
        except* ConnectError as errors:
            raise errors.exceptions[0] from None

    asyncio.run(run())


JOURNEYS = {
    "joins": joins,
    "captured delete": captured_delete,
    "polled copy": polled_copy,
    "upgrade": upgrade,
}
