"""Tests for topologies that use schema registry serdes."""

import json
from dataclasses import dataclass
from datetime import timedelta
from typing import Any
from uuid import uuid4

import pytest
from google.protobuf.timestamp_pb2 import Timestamp

from ottla.client import Producer
from ottla.client.schemas import Avro, JsonSchema, Protobuf, RegistryError, SchemaRegistry
from ottla.streams import (
    App,
    MockContext,
    StateStore,
    Table,
    TimeWindows,
    Topic,
    TopologyTestDriver,
    Windowed,
    windowed,
)
from ottla.testing.streams import SimulatedTestDriver
from tests.client.running import run
from tests.client.schemas.schema_registry import schema_registry, subjects
from tests.support.oracle.ports import free_ports

pytestmark = pytest.mark.integration

SECOND = timedelta(seconds=1)
OUT, DEAD = Topic("out", key=str, value=int), Topic("dead")


@dataclass(frozen=True)
class Vital:
    pulse: int


def avro(url: str, *more_fields: str) -> Avro[Vital]:
    """Return a serde that has loaded no schemas yet."""
    fields = [{"name": name, "type": "int", "default": 0} for name in ("pulse", *more_fields)]
    return Avro(SchemaRegistry(url), json.dumps({"type": "record", "name": "Vital", "fields": fields}), Vital)


def highest(first: Vital, second: Vital | None) -> Vital:
    return first if second is None or first.pulse > second.pulse else second


@pytest.mark.parametrize("format_", ["avro", "json", "protobuf"])
def test_each_format_passes_through_repartition_topics_stores_and_sinks(format_: str) -> None:
    registry, value = (
        SchemaRegistry(f"mock://{format_}"),
        Timestamp(seconds=5) if format_ == "protobuf" else Vital(72),
    )
    serdes = {"avro": avro("mock://avro"), "json": JsonSchema(registry, Vital)}
    serde: Any = serdes.get(format_) or Protobuf(registry, Timestamp)
    source, sink = Topic("in", value=serde), Topic("out", key=windowed(serde, SECOND), value=serde)
    app = App("app")
    by_value = app.stream(source).group_by(lambda value: value, key=serde)
    by_value.windowed_by(TimeWindows(SECOND, grace=timedelta(0)), late="drop").reduce(
        "first", lambda first, _: first
    ).to(sink)
    driver = TopologyTestDriver(app)
    driver.send(source, value)
    driver.send(source, value)
    assert driver.read(sink) == [(Windowed(value, 0, 1000), value)] * 2


def test_subjects_are_named_after_the_topics_that_the_application_writes() -> None:
    with schema_registry() as url:
        app, vitals = App("app"), Topic("in", key=str, value=avro(url))
        app.global_table(Topic("limits", key=avro(url), value=int), name="limit")
        stream = app.stream(vitals)
        stream.group_by(str, key=str).reduce("top", highest).to(Topic("out", key=str, value=avro(url)))
        stream.to(lambda key, _: Topic(f"of-{key}", key=str, value=avro(url)))
        driver = TopologyTestDriver(app)
        registered = ["app-limit-changelog-key", "app-top-changelog-value", "app-top-repartition-value"]
        assert subjects(url) == [*registered, "out-value"]
        driver.send(vitals, Vital(72), key="ana")
        assert subjects(url) == [*registered, "in-value", "of-ana-value", "out-value"]


def test_joins_encode_intermediate_values_that_belong_to_no_topic() -> None:
    app, left, right = App("app"), Topic("left", key=str, value=int), Topic("right", key=str, value=int)
    vitals, limits = (app.table(topic).map_values(Vital, value=avro("mock://")) for topic in (left, right))
    vitals.join(limits, lambda *both: highest(*both).pulse, on=lambda _: "all", name="top", value=int).to(OUT)
    driver = TopologyTestDriver(app)
    driver.send(right, 90, key="all")
    driver.send(left, 72, key="ana")
    assert driver.read(OUT) == [("ana", 90)]


@pytest.mark.parametrize("optimization", ["none", "all"])
def test_a_restored_table_finds_keys_that_were_written_with_another_schema(
    ottla_servers: str, optimization: Any
) -> None:
    async def work() -> None:
        name = f"limits-{uuid4().hex}"
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            newer = Topic(name, key=avro("mock://", "age"), value=avro("mock://", "age"))
            written = await producer.send(newer, Vital(90), key=Vital(72))
        for _ in ("processed", "restored"):
            app = App(
                name,
                bootstrap_servers=ottla_servers,
                state_store="memory",
                topology_optimization=optimization,
            )
            limits = app.table(Topic(name, key=avro("mock://"), value=avro("mock://")), name="limits")
            async with app:
                assert (await app.query_after(limits, written))[Vital(72)] == Vital(90)

    run(work)


def test_another_process_can_query_keys_and_values_with_schemas(ottla_servers: str) -> None:
    name, (port,) = f"limits-{uuid4().hex}", free_ports(1)

    def create(**settings: Any) -> tuple[App, Topic[Vital, Vital], Table[Vital, Vital]]:
        app = App(name, bootstrap_servers=ottla_servers, **settings)
        topic = Topic(name, key=avro("mock://"), value=avro("mock://"))
        return app, topic, app.table(topic, name="limits")

    async def work() -> None:
        (app, topic, _), (outside, _, limits) = create(application_server=f"localhost:{port}"), create()
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            written = await producer.send(topic, Vital(90), key=Vital(72))
        async with app:
            assert await outside.get(limits, Vital(72), after=written) == Vital(90)

    run(work)


def test_state_with_schemas_survives_faults() -> None:
    app, vitals = App("app"), Topic("in", key=str, value=avro("mock://"))
    top = app.stream(vitals).group_by(lambda _: Vital(0), key=avro("mock://")).reduce("top", highest)
    with SimulatedTestDriver(app) as driver:
        for pulse in (72, 90, 80):
            driver.send(Topic("in", key=str, value=avro("mock://", "age")), Vital(pulse), key="ana")
        assert dict(driver.query(top)) == {Vital(0): Vital(90)}


@pytest.mark.parametrize("read", [App.stream, App.table, App.global_table])
def test_an_unreachable_registry_does_not_cause_a_record_to_be_skipped(read: Any) -> None:
    app = App("app", dead_letter_topic=DEAD.name, retry_delays_ms=[])
    with schema_registry() as url:
        read(app, Topic("in", key=str, value=avro(url)))
        driver, newer = TopologyTestDriver(app), Topic("in", key=str, value=avro(url, "age"))
        newer.register_blocking()
    with pytest.raises(RegistryError, match="can't be reached"):
        driver.send(newer, Vital(72), key="ana")
    assert driver.read(DEAD) == []


def test_a_record_with_an_unknown_schema_is_skipped() -> None:
    app = App("app", dead_letter_topic=DEAD.name, retry_delays_ms=[])
    with schema_registry() as url:
        app.stream(Topic("in", value=avro(url)))
        driver = TopologyTestDriver(app)
        driver.send(Topic("in"), bytes(6))
    assert driver.read(DEAD) == [(None, bytes(6))]


def test_a_mock_context_registers_its_store_schemas() -> None:
    store = StateStore("last", key=str, value=avro("mock://"))
    last = MockContext[str, int](store).store(store)
    last["ana"] = Vital(72)
    assert dict(last) == {"ana": Vital(72)}
