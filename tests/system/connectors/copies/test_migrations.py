"""Tests that migrations never duplicate events, and that harmless ones don't cause warnings.

After any other migration, either the copy equals the source or the status names the table until an operator
acts.
"""

import re
import urllib.request
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from itertools import product
from typing import Any, NamedTuple

import psycopg
import pytest

from ottla.connect import ConnectError, SourceRecord
from ottla.connect.connectors.postgres import source as capturing
from ottla.connect.connectors.postgres import stream
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.tasks.pipeline import StageError
from ottla.testing.brokers import broker
from ottla.testing.registries import schema_registry
from tests.support.postgres import Database
from tests.support.waiting import wait_until
from tests.system.connectors.copies.migrations import (
    OF_ONE_TABLE,
    OF_THE_PUBLICATION,
    WRITES_BEFORE,
    Migration,
)
from tests.system.connectors.copies.tools import OF_TOOLS
from tests.system.connectors.test_postgres import capture, drop_slots

pytestmark = pytest.mark.needs("postgres")
SETUP = """
    create table signals (id serial primary key, type text, data text);
    create access method other type table handler heap_tableam_handler;
"""
BY_HAND = "create publication dbz_publication for table signals with (publish_via_partition_root)"
PUBLISHED = """
    select name, array(
        select attname from pg_attribute
        where attrelid = name::regclass and attname = any(attnames) and attgenerated = ''
    ), coalesce(rowfilter, 'true')
    from pg_publication_tables, concat(schemaname, '.', tablename) name
    where name ~ %s
"""
SIGNAL = """insert into signals (type, data) values ('execute-snapshot', '{"data-collections": ["%s"]}')"""


class Mode(NamedTuple):
    publication: str
    capture: str
    transaction: str
    converter: str = "Json"
    is_via_root: bool = True

    def __str__(self) -> str:
        return "-".join([*self[:4], "root" if self.is_via_root else "partitions"])

    def allows(self, migration: Migration) -> bool:
        """Return whether PostgreSQL accepts the migration with this kind of publication."""
        if self.publication == "disabled":
            return True
        is_refused = self.publication == "filtered" and "set unlogged" in migration.statements
        return not is_refused and "alter publication" not in migration.statements


TIMINGS = list(product(("stopped", "running"), ("alone", "with writes")))
MODES = [
    *(Mode(kind, *timing) for kind in ("filtered", "all_tables", "disabled") for timing in TIMINGS),
    *(Mode("disabled", *timing, "Avro") for timing in TIMINGS),
]
USUAL = Mode("filtered", "stopped", "with writes")


@pytest.fixture(scope="module")
def registry_url() -> Iterator[str]:
    """A registry with its default, which accepts only backward compatible schemas."""
    with broker() as kafka, schema_registry(kafka) as url:
        yield url


@pytest.fixture(autouse=True)
def _without_pauses(monkeypatch: pytest.MonkeyPatch, database: Database) -> Iterator[None]:
    monkeypatch.setattr(stream, "_WAIT_S", 0.02)
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS", 0)
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS_MAX", 0)
    yield
    drop_slots(database)


class Trial:
    """One capture of many tables, each in the schema of its migration, and their copies."""

    def __init__(self, database: Database, migrations: list[Migration], mode: Mode, registry: str) -> None:
        self._database = database
        self._mode = mode
        self._registry = registry
        self._migrations = {f"m{index}": migration for index, migration in enumerate(migrations)}
        self._copies: dict[str, dict[str, dict[str, Any]]] = defaultdict(dict)
        self._refused: set[str] = set()
        self._events: set[str] = set()
        self._repeated: set[str] = set()
        self._captured = r"m\d+\.t" + r"(_p\d+|_default)?" * (not mode.is_via_root)
        self._create_tables()
        keys = {"": f"{mode.converter}Converter"}
        if mode.converter == "Avro":
            keys[".schema.registry.url"] = registry
        self.source = capture(
            database,
            topic_prefix=database.name,
            signal_data_collection="public.signals",
            table_include_list=f"{self._captured},public.signals",
            publication_autocreate_mode=mode.publication,
            publish_via_partition_root=mode.is_via_root,
            include_unknown_datatypes=True,
            **{f"{part}.converter{key}": text for part in ("key", "value") for key, text in keys.items()},
        )

    def migrate(self) -> None:
        if self._mode.capture == "stopped":
            self.source.restart()  # the new task connects at its first poll
        with ThreadPoolExecutor(1) as thread:
            for schema, migration in self._migrations.items():
                running = thread.submit(self._run, schema, migration)
                while self._mode.capture == "running" and not running.done():
                    self._poll()
                running.result()

    def write(self) -> None:
        for schema, migration in self._migrations.items():
            with self._session(schema) as session:
                session.execute(migration.writes)

    def catch_up(self) -> None:
        """Read all changes, and the snapshots that they cause."""

        def has_read(mark: int) -> bool:
            self._poll()
            return repr({"id": mark}) in self._copies["public.signals"] and self._progress().table_oid is None

        for _ in range(3):
            [(mark,)] = self._database.execute("insert into signals default values returning id")
            wait_until(partial(has_read, mark), timeout_s=120, interval_s=0)

    def faults(self) -> list[str]:
        warned = self.warned_tables()
        silent = _schemas(self._unequal_tables() - warned)
        found = []
        for schema, migration in self._migrations.items():
            is_harmless = migration.outcome == "equal"
            if self._mode.publication == "all_tables":  # then only old rows prove that a rewrite is harmless
                is_harmless = migration.is_always_quiet
            checks = {
                "The registry refuses": f"{schema}.t" in self._refused and migration.outcome != "refusal",
                "A needless warning": schema in _schemas(warned) and is_harmless,
                "A silent difference": schema in silent,
                "A repeated event": schema in _schemas(self._repeated),
            }
            reasons = [gap.reason for gap in self._progress().gaps if gap.table.startswith(f"{schema}.")]
            found += [
                f"{fault}: {migration.statements} {reasons}" for fault, is_so in checks.items() if is_so
            ]
        return found

    def warned_tables(self) -> set[str]:
        """Return the tables of the warning, whose text has only the first ones."""
        tables = [gap.table for gap in self._progress().gaps]
        assert not tables or re.search(f"{tables[0]} .* snapshot", self.source.warning or "")
        return set(tables)

    def repair(self) -> None:
        """Do what the warning says."""
        tables = self.warned_tables()
        for table in tables:
            self._copies[table].clear()
        self._database.execute(SIGNAL % "|".join(tables))

    def _progress(self) -> CaptureProgress:
        [(_, offset)] = self.source.offsets()
        return CaptureProgress.of(offset)

    def _create_tables(self) -> None:
        self._database.execute(SETUP)
        if is_by_hand := self._mode.publication == "disabled":
            self._database.execute(BY_HAND)
        with self._session("public") as session:
            session.execute("set allow_in_place_tablespaces = on")
            for name in ("old", "elsewhere"):
                with suppress(psycopg.errors.DuplicateObject):
                    session.execute(f"create tablespace {name} location ''")
            for schema, migration in self._migrations.items():
                session.execute(f"create schema {schema}; set search_path = {schema}; {migration.setup}")
                if migration.setup:
                    session.execute(
                        "insert into t (id, a) values (1, 'Ada'), (2, 'Bo'), (4, 'Di'), (6, 'Fe')"
                    )
                if is_by_hand and (member := migration.published.format(schema=schema)):
                    session.execute(f"alter publication dbz_publication add {member}")

    @contextmanager
    def _session(self, schema: str) -> Iterator[Any]:
        options = f"-c search_path={schema} -c lock_timeout=60s"
        with self._database.connect(autocommit=True, options=options, prepare_threshold=None) as session:
            yield session

    def _run(self, schema: str, migration: Migration) -> None:
        before, after = "select", "select"
        if self._mode.transaction == "with writes":
            before, after = WRITES_BEFORE if migration.setup else "select", migration.writes
        if migration.statements.endswith("finalize"):
            self._interrupt_detach(schema)
        steps = [before, *migration.statements.split(";;"), after]
        is_divided = migration.tool or re.search("concurrently|vacuum|^cluster|;;", migration.statements)
        with self._session(schema) as session:
            for step in steps if is_divided else ["; ".join(steps)]:
                if migration.tool and step == migration.statements:
                    migration.tool(self._database, schema)
                else:
                    session.execute(step.format(schema=schema))

    def _interrupt_detach(self, schema: str) -> None:
        with self._session(schema) as reader, self._session(schema) as session:
            reader.execute("begin; table t")
            session.execute("set lock_timeout = '50ms'")
            with suppress(psycopg.errors.LockNotAvailable):
                session.execute("alter table t detach partition two concurrently")

    def _poll(self) -> None:
        """Apply a batch to the copies. If the registry refuses a schema, do what the error says."""
        try:
            self.source._run("poll", self._read_batch())
        except (ConnectError, StageError) as error:
            if isinstance(error, StageError) and error.is_outage:  # a real task would retry too
                self.source.restart()
                return
            found = re.search(rf"{self._database.name}\.(m\d+\.t)-(key|value)", str(error))
            if found is None or "NONE" not in str(error):
                raise
            self._refused.add(found[1])
            url = f"{self._registry}/config/{found[0]}"
            headers = {"Content-Type": "application/json"}
            request = urllib.request.Request(url, b'{"compatibility": "NONE"}', headers, method="PUT")
            urllib.request.urlopen(request).close()
            self.source.restart()

    async def _read_batch(self) -> None:
        """Unlike `SourceDriver.poll`, keep the records before an error."""
        await self.source._fill()
        while self.source._buffer:
            for written in self.source._make_durable(self.source._buffer.popleft()):
                self._apply(written.record)

    def _apply(self, record: SourceRecord) -> None:
        """Upsert or delete a row, as the SQL sink does."""
        table = record.topic.partition(".")[2]
        copy = self._copies[table]
        if event := record.value:
            identity = repr((table, record.key, event["op"], event["after"], event["source"]["lsn"]))
            if identity in self._events or (
                event["op"] == "r" and repr(record.key or event["after"]) in copy
            ):
                self._repeated.add(table)
            self._events.add(identity)
        if row := record.value and record.value["after"]:
            copy.setdefault(repr(record.key or row), {}).update(row)
        else:
            copy.pop(repr(record.key), None)

    def _unequal_tables(self) -> set[str]:
        """Compare the rows and columns that the publication has."""
        unequal = {table for table, copy in self._copies.items() if copy and table != "public.signals"}
        with self._session("public") as session:
            for table, names, condition in session.execute(PUBLISHED, [f"^{self._captured}$"]).fetchall():
                rows = session.execute(f"select {', '.join(names)} from {table} where {condition}")
                copied = [[row.get(name) for name in names] for row in self._copies[table].values()]
                is_equal = sorted(map(_texts, rows)) == sorted(map(_texts, copied))
                unequal = unequal - {table} if is_equal else unequal | {table}
        return unequal


def _schemas(tables: set[str]) -> set[str]:
    return {table.partition(".")[0] for table in tables}


def _texts(row: Any) -> list[str]:
    return [value.decode() if isinstance(value, bytes) else str(value) for value in row]


def judge(request: pytest.FixtureRequest, migrations: list[Migration], mode: Mode) -> None:
    registry = request.getfixturevalue("registry_url") if mode.converter == "Avro" else ""
    trial = Trial(request.getfixturevalue("database"), list(filter(mode.allows, migrations)), mode, registry)
    with trial.source:
        trial.catch_up()
        trial.migrate()
        trial.catch_up()
        assert not (faults := trial.faults()), "\n".join(faults)
        if mode.transaction == "alone":
            trial.write()
        trial.source.restart()
        trial.catch_up()
        assert not (faults := trial.faults()), "\n".join(faults)
        trial.repair()
        trial.catch_up()
        assert (trial.warned_tables(), trial.faults()) == (set(), [])


@pytest.mark.parametrize(
    "mode", [pytest.param(mode, marks=[pytest.mark.slow] * (mode != USUAL)) for mode in MODES], ids=str
)
def test_each_table_migration_is_harmless_or_triggers_a_warning(
    request: pytest.FixtureRequest, mode: Mode
) -> None:
    judge(request, OF_ONE_TABLE, mode)


def test_an_all_tables_publication_distinguishes_a_rewrite_from_an_unlogged_load(
    request: pytest.FixtureRequest,
) -> None:
    migrations = [each for each in OF_ONE_TABLE if each.is_always_quiet or "logged" in each.statements]
    judge(request, migrations, USUAL._replace(publication="all_tables"))


@pytest.mark.needs("pg_repack", "pg_partman", "pgbouncer")
@pytest.mark.parametrize(
    "mode",
    [
        pytest.param(mode, marks=[pytest.mark.slow] * (mode != USUAL))
        for kind, capture_, is_via_root in product(("filtered", "all_tables"), ("stopped", "running"), (1, 0))
        for mode in [Mode(kind, capture_, "with writes", is_via_root=bool(is_via_root))]
    ],
    ids=str,
)
def test_each_tool_generated_migration_is_harmless_or_triggers_a_warning(
    request: pytest.FixtureRequest, mode: Mode
) -> None:
    judge(request, OF_TOOLS, mode)


def test_a_registry_accepts_columns_that_become_required(request: pytest.FixtureRequest) -> None:
    migrations = [migration for migration in OF_ONE_TABLE if "set not null" in migration.statements]
    judge(request, migrations, USUAL._replace(converter="Avro"))


@pytest.mark.slow
@pytest.mark.parametrize("mode", [Mode("disabled", *timing) for timing in TIMINGS], ids=str)
@pytest.mark.parametrize("migration", OF_THE_PUBLICATION, ids=lambda migration: migration.statements[34:])
def test_publication_changes_never_go_unnoticed(
    request: pytest.FixtureRequest, migration: Migration, mode: Mode
) -> None:
    judge(request, [migration], mode)
