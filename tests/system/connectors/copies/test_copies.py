"""Tests that the copy equals the source for every source, converter and target, despite migrations and
kills."""

import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from itertools import product
from random import Random
from typing import Any
from uuid import uuid4

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.postgres import snapshot, stream
from ottla.connect.connectors.postgres import source as capturing
from ottla.connect.connectors.postgres.inventory.migrations import Migrations
from ottla.connect.connectors.postgres.large_values import LargeValues
from ottla.connect.connectors.postgres.values.pgoutput import UNCHANGED, TableChange
from ottla.connect.connectors.sql.source.source import SqlSource
from ottla.connect.values import logical_types
from ottla.testing.brokers import broker
from ottla.testing.registries import schema_registry
from tests.connect.connectors.sql.conftest import Sqlite
from tests.support.seeded import EFFORT, Violation, must
from tests.system.connectors.copies.columns import TYPES, ColumnType
from tests.system.connectors.copies.history import History, Side
from tests.system.connectors.copies.links import InDrivers, InWorker
from tests.system.connectors.deployment import deployed
from tests.system.connectors.test_postgres import drop_slots

pytestmark = pytest.mark.needs("postgres", "mariadb-install-db")
DATABASES = ("postgres", "mariadb", "sqlite")
CONVERTERS = ("plain", "Json", "Avro", "Protobuf", "JsonSchema")
SHORT = [
    ("capture", "plain", "postgres"),
    ("capture", "Avro", "mariadb"),
    ("mariadb", "Protobuf", "sqlite"),
    ("postgres", "JsonSchema", "mariadb"),
    ("sqlite", "Json", "postgres"),
]
SINK = {"table.name.format": "t", "insert.mode": "upsert", "auto.evolve": "true"}


@pytest.fixture(scope="module")
def registry_url() -> Iterator[str]:
    """A registry that accepts each new schema, as migrations such as a new required column need."""
    with broker() as kafka, schema_registry(kafka) as url:
        body = b'{"compatibility": "NONE"}'
        headers = {"Content-Type": "application/json"}
        urllib.request.urlopen(urllib.request.Request(f"{url}/config", body, headers, method="PUT")).close()
        yield url


@pytest.fixture(autouse=True)
def _without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshot, "_LOCK_CHECK_S", 0.2)
    monkeypatch.setattr(stream, "_WAIT_S", 0.02)
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS_MAX", 100)


class Route:
    """Two new databases, and the settings of the connectors between them."""

    def __init__(self, request: pytest.FixtureRequest, source: str, converter: str, target: str) -> None:
        self._request = request
        self.is_capture = source == "capture"
        self.source = self._side(source)
        self.target = self._side(target)
        types = [column for column in TYPES if source in column.sources.split()]
        self.refused = [column for column in types if {converter, target} & set(column.refused_by.split())]
        self.accepted = [column for column in types if column not in self.refused]
        settings = {"": "JsonConverter", ".schemas.enable": str(converter == "Json")}
        if converter not in ("plain", "Json"):
            url = request.getfixturevalue("registry_url")
            settings = {"": f"{converter}Converter", ".schema.registry.url": url}
        self.formats = {
            f"{part}.converter{key}": text for part in ("key", "value") for key, text in settings.items()
        }

    def connect(self, random: Random, link: Callable[..., Any] = InDrivers) -> Any:
        name = f"db{uuid4().hex}"
        source = self.source.keys | self.formats | {"topic.prefix": name}
        sink = self.target.keys | self.formats | SINK | {"db.timezone": "UTC"}
        if self.is_capture:
            source |= {"slot.name": name, "skipped.operations": "none", "table.include.list": "public.t"}
            sink |= {"topics": f"{name}.public.t", "pk.mode": "record_key", "delete.enabled": "true"}
            return link(capturing.PostgresSource, source, sink)
        source |= {"mode": "bulk", "poll.interval.ms": "0", "timestamp.granularity": "micros_long"}
        source["db.timezone"] = "UTC"
        if self.source.dialect != "sqlite" and random.random() < 0.5:
            source["query"] = "select * from t"
        return link(SqlSource, source, sink | {"pk.mode": "record_value", "pk.fields": "id"})

    def _side(self, name: str) -> Side:
        fixture = self._request.getfixturevalue
        if name == "sqlite":
            file = Sqlite(fixture("tmp_path") / uuid4().hex)
            file.execute("pragma journal_mode = wal")
            return Side(name, file.execute, {"connection.url": f"jdbc:sqlite:{file.path}"})
        database = fixture("mariadb_system" if name == "mariadb" else "postgres").database()
        if name == "mariadb":
            return Side(name, database.execute, database.jdbc_keys())
        self._request.addfinalizer(partial(drop_slots, database))
        connection = database.connect(autocommit=True, options="-c TimeZone=UTC -c IntervalStyle=iso_8601")
        self._request.addfinalizer(connection.close)

        def run(statement: str) -> list[Any]:
            cursor = connection.execute(statement, prepare=False)
            return list(cursor) if cursor.description else []

        run("set lock_timeout = '20s'")
        run("create extension hstore; create extension citext; create type mood as enum ('bad', 'ok')")
        return Side("postgres", run, database.capture_keys() if name == "capture" else database.jdbc_keys())


def judge(
    route: Route, seed: object, link_type: Callable[..., Any] = InDrivers, patience_s: int = 60
) -> None:
    """Compare after each round, because the snapshot after a warning would hide an earlier difference."""
    random = Random(str(seed))
    history = History(random, route.source, route.target, route.accepted)
    changes = [history.insert, history.update, history.update]
    migrations = [history.add_column, history.rename_column, history.drop_column]
    if route.is_capture:  # polling does not see that a key is gone
        changes += [history.delete, history.change_key, history.change_key]
        migrations += [history.add_serial, history.replace_column, history.rewrite_column, history.truncate]
        migrations += [history.swap_table]
    with closing(route.connect(random, link_type)) as link:
        link.advance(2)
        link.kill()
        for more in ([], [history.add_column], random.sample(migrations, 1), random.sample(migrations, 2)):
            steps = [*changes, *more, link.kill, *[link.advance] * route.is_capture]
            for step in random.sample(steps, len(steps)):
                if step in more and not route.is_capture:
                    link.kill()  # a migration would wait for the open query
                step()
            deadline_s = time.monotonic() + patience_s
            while differences := history.differences():
                must(time.monotonic() < deadline_s, "The copy equals the source", *sorted(set(differences)))
                link.follow_warning()
                link.advance()


@pytest.mark.parametrize("way", SHORT, ids="-".join)
def test_the_copy_equals_the_source(request: pytest.FixtureRequest, way: tuple[str, str, str]) -> None:
    judge(Route(request, *way), way)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(EFFORT))
@pytest.mark.parametrize("way", list(product(("capture", *DATABASES), CONVERTERS, DATABASES)), ids="-".join)
def test_the_copy_equals_the_source_on_every_route(
    request: pytest.FixtureRequest, way: tuple[str, str, str], seed: int
) -> None:
    judge(Route(request, *way), (way, seed))


@pytest.mark.slow
@pytest.mark.parametrize("way", SHORT[:2], ids="-".join)
def test_the_copy_equals_the_source_even_if_the_worker_is_killed(
    request: pytest.FixtureRequest, way: tuple[str, str, str]
) -> None:
    with deployed(request.getfixturevalue("tmp_path"), offset_flush_interval_ms="1000") as deployment:
        judge(Route(request, *way), way, partial(InWorker, deployment.worker), patience_s=120)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("column", "refuser"), [(column, name) for column in TYPES for name in column.refused_by.split()]
)
def test_a_known_unsupported_type_and_target_pair_is_rejected(
    request: pytest.FixtureRequest, column: ColumnType, refuser: str
) -> None:
    way = ("plain", refuser) if refuser in DATABASES else (refuser, "postgres")
    route = Route(request, "capture", *way)
    History(Random(0), route.source, route.target, [column])
    with closing(route.connect(Random(0))) as link, pytest.raises(ConnectError, match=r"c0.* Use "):
        link.advance(4)


async def _with_nulls(_self, _table, change, _xid):
    """A placeholder would cause a warning, and the snapshot that it asks for would repair the copy."""
    return TableChange(
        change.op, change.oid, change.old, [None if text is UNCHANGED else text for text in change.new]
    )


PLANTED: dict[str, Callable[[pytest.MonkeyPatch], None]] = {
    "milliseconds count as microseconds": lambda patch: patch.setitem(
        logical_types._BY_SCHEMA_NAME, "io.debezium.time.Timestamp", "timestamp-us"
    ),
    "migrations are not noticed": lambda patch: patch.setattr(Migrations, "_of_columns", lambda *_, **__: ()),
    "a new key loses long values": lambda patch: patch.setattr(
        LargeValues, "_with_current_values", _with_nulls
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("bug", PLANTED)
def test_a_planted_bug_is_found(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, bug: str
) -> None:
    PLANTED[bug](monkeypatch)
    with pytest.raises(Violation, match="The copy equals the source"):
        judge(Route(request, "capture", "plain", "sqlite"), 1, patience_s=5)
