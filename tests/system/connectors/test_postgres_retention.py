"""Tests that capture creates a table's topic with unlimited retention, unless a retention is set."""

import asyncio
from collections.abc import Iterator, Mapping

import pytest

from ottla.client import Admin
from ottla.client.core.admin.configs import ConfigSource
from ottla.connect.connectors.postgres.source import PostgresSource
from ottla.testing import broker
from tests.connect.tasks.running import runner, running
from tests.support.postgres import Database
from tests.support.waiting import wait_until_async
from tests.system.connectors.test_postgres import drop_slots

pytestmark = pytest.mark.needs("postgres")

_TABLES = """
    create table beds (id int primary key); insert into beds values (1);
    create table outbox (id int primary key, aggregatetype text, aggregateid text, payload text);
    insert into outbox values (1, 'stay', 'a', '{}')
"""
_KEYS = {
    "topic.prefix": "db",
    "table.include.list": "public.beds",
    "topic.creation.default.partitions": "1",
    "topic.creation.default.replication.factor": "-1",
}
_BEDS = "db.public.beds"
_RENAMED = {
    "transforms": "rename",
    "transforms.rename.type": "RegexRouter",
    "transforms.rename.regex": r"db\.public\.(.*)",
    "transforms.rename.replacement": "$1",
}
_WITH_OUTBOX = {
    "table.include.list": "public.beds,public.outbox",
    "transforms": "outbox",
    "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    "transforms.outbox.predicate": "outbox",
    "predicates": "outbox",
    "predicates.outbox.type": "TopicNameMatches",
    "predicates.outbox.pattern": ".*outbox",
}


@pytest.fixture(autouse=True)
def _without_slots(database: Database) -> Iterator[None]:
    yield
    drop_slots(database)


@pytest.mark.parametrize(
    ("keys", "defaults", "expected"),
    [
        ({}, {}, {_BEDS: "-1"}),
        (_RENAMED, {}, {"beds": "-1"}),
        (_WITH_OUTBOX, {}, {_BEDS: "-1", "outbox.event.stay": None}),
        ({"heartbeat.interval.ms": "50"}, {}, {_BEDS: "-1", "__debezium-heartbeat.db": None}),
        ({"topic.creation.default.retention.ms": "86400000"}, {}, {_BEDS: "86400000"}),
        ({"topic.creation.default.cleanup.policy": "compact,delete"}, {}, {_BEDS: None}),
        ({}, {"log_retention_hours": "168"}, {_BEDS: None}),
    ],
    ids=["table", "renamed", "outbox", "heartbeat", "chosen", "expiring", "chosen by the broker"],
)
def test_only_a_table_topic_without_a_chosen_retention_keeps_everything(
    database: Database, keys: Mapping[str, str], defaults: dict[str, str], expected: Mapping[str, str | None]
) -> None:
    database.execute(_TABLES)
    settings = {**database.capture_keys(), "slot.name": database.name, **_KEYS, **keys}
    properties = {key: str(value) for key, value in settings.items()}

    async def own_retentions(bootstrap: str) -> dict[str, str | None]:
        async def has_topics() -> bool:
            return expected.keys() <= {topic.name for topic in await admin.list_topics()}

        task = runner(bootstrap, PostgresSource.from_properties(properties), properties)
        async with Admin(bootstrap_servers=bootstrap) as admin, running(task):
            await wait_until_async(has_topics)
            described = await admin.describe_configs(list(expected))
        return dict.fromkeys(expected) | {
            topic: entry.value
            for topic, entries in described.items()
            for entry in entries
            if (entry.name, entry.source) == ("retention.ms", ConfigSource.DYNAMIC_TOPIC_CONFIG)
        }

    with broker(**defaults) as kafka:
        assert asyncio.run(own_retentions(kafka.bootstrap)) == expected
