"""Tests that every outbox event arrives, that first deliveries are in order per key, and that exactly-once
tasks don't duplicate events.

Capture is interrupted at one of its stages, and then runs into a limit until an operator lifts it. As in
production, the broker requires authentication, checks ACLs, doesn't auto-create topics, and fsyncs before it
acknowledges. Instead of a limit, capture may run into a database incident, and recovering from that may
duplicate events.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from itertools import product
from random import Random

import pytest

from ottla.client import Admin
from ottla.client.admin import Acl, AclFilter, Operation, PatternType, PermissionType, ResourceType
from ottla.connect.connectors.postgres import source as capturing
from ottla.connect.connectors.postgres import stream
from ottla.connect.tasks.source import sender_topics
from ottla.testing import Kafka
from tests.support.guarded import guarded_broker
from tests.support.postgres import Database
from tests.support.seeded import must
from tests.support.waiting import wait_until_async
from tests.system.connectors.copies.incidents import (
    Incident,
    healthy_restarts,
    lagging_promotion,
    promotion,
    restore_past_offset,
    restored_database,
    small_wal_limit,
)
from tests.system.connectors.copies.outbox import Outbox
from tests.system.connectors.test_postgres import drop_slots

pytestmark = pytest.mark.needs("postgres")
Production = tuple[Kafka, dict[str, str]]
Stage = Callable[[Outbox], Awaitable[None]]
Limit = Callable[[Outbox], AbstractAsyncContextManager[None]]
"""Commits an event that capture can't deliver, and removes the cause at the end of the block."""


@pytest.fixture(scope="module")
def production() -> Iterator[Production]:
    """A broker, and the login of a user who may write only the topics `test-*`."""

    async def grant() -> None:
        async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            await allow(admin, "test-")

    with guarded_broker(auto_create_topics_enable="false", log_flush_interval_messages="1") as (kafka, keys):
        asyncio.run(grant())
        yield kafka, {key.removeprefix("kafka."): text.replace("root", "ana") for key, text in keys.items()}


@pytest.fixture(autouse=True)
def _without_pauses_and_slots(monkeypatch: pytest.MonkeyPatch, database: Database) -> Iterator[None]:
    monkeypatch.setattr(stream, "_WAIT_S", 0.02)
    yield
    drop_slots(database)


async def allow(admin: Admin, prefix: str) -> None:
    topics = (ResourceType.TOPIC, prefix, PatternType.PREFIXED)
    tasks = (ResourceType.TRANSACTIONAL_ID, "workers-", PatternType.PREFIXED)
    grants = [(topics, Operation.CREATE), (topics, Operation.WRITE), (tasks, Operation.WRITE)]
    acls = [
        Acl(*resource, "User:ana", "*", operation, PermissionType.ALLOW) for resource, operation in grants
    ]
    await admin.create_acls(acls)

    async def are_applied() -> bool:
        return set(acls) <= set(await admin.describe_acls(AclFilter()))

    await wait_until_async(are_applied, "the ACLs")


async def in_first_snapshot(outbox: Outbox) -> None:
    await outbox.interrupt_snapshot()


async def in_stream(outbox: Outbox) -> None:
    await outbox.interrupt_stream()


async def in_repeated_snapshot(outbox: Outbox) -> None:
    await outbox.run_to_end()
    outbox.keys["snapshot.mode"] = "always"
    await outbox.interrupt_snapshot()


_ONLY_BEDS = {"table.include.list": "public.beds", "column.exclude.list": ""}


async def added_in_first_snapshot(outbox: Outbox) -> None:
    keys = dict(outbox.keys)
    outbox.keys |= _ONLY_BEDS
    await outbox.interrupt_snapshot()
    outbox.keys |= keys


async def added_in_stream(outbox: Outbox) -> None:
    keys = dict(outbox.keys)
    outbox.keys |= _ONLY_BEDS
    await outbox.interrupt_stream()
    outbox.keys |= keys


async def restored_into_snapshot(outbox: Outbox) -> None:
    await outbox.interrupt_snapshot()
    async with outbox.lost_in_restore():
        outbox.emit_some()
        await outbox.run_to_end()


@asynccontextmanager
async def size_of_topic(outbox: Outbox) -> AsyncIterator[None]:
    await outbox.admin.create_topic(outbox.topic, 1, configs={"max.message.bytes": "5000"})
    outbox.emit("ana", size=6_000)
    yield
    await outbox.admin.alter_configs(outbox.topic, {"max.message.bytes": "100000"})
    await allow(outbox.admin, f"{outbox.topic}-")  # when the broker has a later ACL, it has the setting too


@asynccontextmanager
async def size_of_request(outbox: Outbox) -> AsyncIterator[None]:
    await outbox.admin.create_topic(outbox.topic, 1, configs={"max.message.bytes": "2000000"})
    outbox.emit("ana", size=1_100_000)
    yield
    outbox.keys["producer.override.max.request.size"] = "2000000"


@asynccontextmanager
async def age_of_record(outbox: Outbox) -> AsyncIterator[None]:
    await outbox.admin.create_topic(outbox.topic, 1, configs={"message.timestamp.before.max.ms": "3600000"})
    outbox.emit("ana", at="2020-01-01")
    outbox.emit("ana", size=20_000)  # in a batch of its own
    yield
    del outbox.keys["transforms.outbox.table.field.event.timestamp"]


@asynccontextmanager
async def missing_topic(outbox: Outbox) -> AsyncIterator[None]:
    await outbox.admin.create_topic(outbox.topic, 1)
    keys = outbox.keys
    outbox.keys = {key: text for key, text in keys.items() if not key.startswith("topic.creation.")}
    outbox.topic += "-new"
    outbox.emit("ana")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sender_topics, "_FIRST_PAUSES", 2)
        yield
    outbox.keys = keys


@asynccontextmanager
async def forbidden_topic(outbox: Outbox) -> AsyncIterator[None]:
    outbox.topic = f"other-{outbox.topic}-events"
    outbox.emit("ana")
    yield
    await allow(outbox.admin, outbox.topic)


@asynccontextmanager
async def inexpressible_value(outbox: Outbox) -> AsyncIterator[None]:
    outbox.emit("ana", price="NaN")
    yield
    outbox.keys["decimal.handling.mode"] = "string"


@asynccontextmanager
async def ambiguous_column(outbox: Outbox) -> AsyncIterator[None]:
    outbox.keys["field.name.adjustment.mode"] = "avro"
    outbox.database.execute('alter table outbox add "a b" int, add a_b int')
    outbox.emit("ana")
    yield
    del outbox.keys["field.name.adjustment.mode"]


STAGES: list[Stage] = [
    in_stream,
    in_first_snapshot,
    in_repeated_snapshot,
    added_in_first_snapshot,
    added_in_stream,
    restored_into_snapshot,
]
LIMITS: list[Limit] = [
    size_of_topic,
    size_of_request,
    age_of_record,
    missing_topic,
    forbidden_topic,
    inexpressible_value,
    ambiguous_column,
]
SHORT = [(STAGES[at % len(STAGES)], limit) for at, limit in enumerate(LIMITS)]
CASES = [
    pytest.param(*case, marks=[] if case in SHORT else [pytest.mark.slow]) for case in product(STAGES, LIMITS)
]


@asynccontextmanager
async def new_outbox(
    production: Production, database: Database, random: Random, delivery: str
) -> AsyncIterator[Outbox]:
    kafka, login = production
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin, asyncio.timeout(120):
        yield Outbox(database, kafka, admin, login, random=random, is_exactly_once=delivery == "exactly_once")


async def judge(outbox: Outbox, stage: Stage, limit: Limit) -> None:
    await stage(outbox)
    outbox.emit_some()
    async with limit(outbox):
        for _ in range(2):
            outbox.emit_some()
            status = await outbox.run_until_failure()
            must("table public.outbox" in status, "The status names the table", status)
    await outbox.run_to_end()
    await outbox.compare()


@pytest.mark.slow
@pytest.mark.parametrize("delivery", ["at_least_once", "exactly_once"])
@pytest.mark.parametrize(("stage", "limit"), CASES)
def test_each_event_arrives_in_order(
    production: Production, database: Database, stage: Stage, limit: Limit, delivery: str
) -> None:
    async def run() -> None:
        random = Random(f"{stage.__name__} {limit.__name__} {delivery}")
        async with new_outbox(production, database, random, delivery) as outbox:
            await judge(outbox, stage, limit)

    asyncio.run(run())


@pytest.mark.slow
@pytest.mark.parametrize("delivery", ["at_least_once", "exactly_once"])
@pytest.mark.parametrize(
    "incident",
    [
        pytest.param(promotion, marks=pytest.mark.needs("postgres18")),
        pytest.param(lagging_promotion, marks=pytest.mark.needs("postgres18")),
        restored_database,
        restore_past_offset,
        healthy_restarts,
        small_wal_limit,
    ],
)
@pytest.mark.parametrize("stage", STAGES)
def test_each_event_survives_a_database_incident(
    production: Production, monkeypatch: pytest.MonkeyPatch, stage: Stage, incident: Incident, delivery: str
) -> None:
    async def run() -> None:
        random = Random(f"{stage.__name__} {incident.__name__} {delivery}")
        async with new_outbox(production, server.database(), random, delivery) as outbox:
            await stage(outbox)
            outbox.emit_some()
            outbox.worker["offset.flush.interval.ms"] = "50"
            await course(outbox, random)
            await outbox.run_to_end()
            await outbox.compare()

    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS", 100)
    monkeypatch.setattr(capturing, "_REVIEW_INTERVAL_MS_MAX", 100)
    with incident() as (server, course):
        asyncio.run(run())


def test_restarting_after_a_rejected_event_does_not_duplicate_events_in_other_topics(
    production: Production, database: Database
) -> None:
    async def run() -> None:
        async with new_outbox(production, database, Random(0), "at_least_once") as outbox:
            await outbox.run_to_end()
            await outbox.admin.create_topic(outbox.topic, 1, configs={"max.message.bytes": "5000"})
            outbox.emit("ana", size=6_000)
            outbox.topic += "-other"
            await outbox.admin.create_topic(outbox.topic, 1)
            outbox.emit("luis")
            for _ in range(3):
                await outbox.run_until_failure()
            assert await outbox.arrivals() == []

    asyncio.run(run())
