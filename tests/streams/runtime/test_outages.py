"""Tests that steps follow the consumer failure policy: wait during outages, retry, then write a dead
letter."""

import asyncio
from typing import Any

import pytest

from ottla.client.administering.configs import alter_configs
from ottla.client.connecting.cluster import cluster_of
from ottla.client.serdes.serde import RegistryError
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.streams.process import ProcessFault
from ottla.streams import App, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

PULSES = Topic("pulses", key=str, value=int)
OUT = Topic("out", key=str, value=int)
FAILED = Topic("failed", key=str, value=int)
DEAD_LETTERS: dict[str, Any] = {"dead_letter_topic": FAILED.name, "retry_delays_ms": [100, 1_000, 10_000]}


@pytest.mark.parametrize(
    ("error", "settings"),
    [
        (ConnectionRefusedError, {}),
        (ConnectionRefusedError, {"processing_guarantee": "at_least_once"}),
        (LookupError, DEAD_LETTERS | {"outage_errors": [LookupError]}),
    ],
)
@pytest.mark.parametrize("is_async", [False, True])
def test_an_application_waits_for_its_database(error: type[Exception], settings: Any, is_async: bool) -> None:
    outage = [error]

    def look_up(pulse: int) -> int:
        if outage and pulse > 1:
            raise error("Jane Doe")
        return pulse

    async def look_up_async(pulse: int) -> int:
        return look_up(pulse)

    app = App(
        "ward", bootstrap_servers=SERVERS, max_poll_interval_ms=3_000, stall_timeout_ms=5_000, **settings
    )
    pulses = app.stream(PULSES)
    found = pulses.map_values_async(look_up_async) if is_async else pulses.map_values(look_up)
    found.group_by_key().count("counts").to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, FAILED.name)
        await node.send(PULSES, ana=2, ben=3)
        runner = (await node.start(app)).runner
        await asyncio.sleep(10)
        assert runner.health.status == "stalled"
        assert "Jane" not in runner.health.reason
        outage.clear()
        await asyncio.sleep(5)
        assert await node.read(OUT) == [("ana", 1), ("ben", 1)]
        assert runner.health

    with_a_node(check)


def test_each_failing_record_is_retried_and_then_dead_lettered_once() -> None:
    calls = []

    def check_pulse(pulse: int) -> int:
        calls.append(pulse)
        if pulse < 0 or calls.count(pulse) == 1:
            raise ValueError
        return pulse

    app = App(
        "ward",
        bootstrap_servers=SERVERS,
        max_poll_interval_ms=2_000,
        retry_delays_ms=[100, 3_000],
        dead_letter_topic=FAILED.name,
    )
    app.stream(PULSES).map_values(check_pulse).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, FAILED.name)
        await node.send(PULSES, ana=1, ben=-1, eva=2, leo=-2)
        await node.start(app)
        await asyncio.sleep(10)
        assert await node.read(OUT) == [("ana", 1), ("eva", 2)]
        assert await node.read(FAILED) == [("ben", -1), ("leo", -2)]
        assert calls.count(-2) == 3

    with_a_node(check)


def test_an_application_without_brokers_is_not_ready() -> None:
    app = App("ward", bootstrap_servers=SERVERS, request_timeout_ms=2_000)
    app.stream(PULSES).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        process = await node.start(app)
        node.world.network.cut(process.routes_to("node"))
        await asyncio.sleep(20)
        assert process.runner.health.status == "waiting"
        node.world.network.restore(process.routes_to("node"))
        await asyncio.sleep(15)
        assert process.runner.health

    with_a_node(check)


def test_a_process_with_a_standby_replica_survives_a_broker_outage() -> None:
    app = App("ward", bootstrap_servers=SERVERS, request_timeout_ms=1_000, default_api_timeout_ms=2_000)
    app.stream(PULSES).group_by_key().count("counts").to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        group = ConfigResource(ConfigResourceType.GROUP, "ward")
        await alter_configs(cluster_of(node.producer), group, {"streams.num.standby.replicas": 1})
        routes = [route for _ in range(2) for route in (await node.start(app)).routes_to("node")]
        node.world.network.cut(routes)
        await asyncio.sleep(6)
        node.world.network.restore(routes)
        await asyncio.sleep(10)
        await node.send(PULSES, ana=72)
        assert await node.read(OUT) == [("ana", 1)]

    with_a_node(check)


class RegisteredText:
    """A serde that can't decode the value "new" while its schema registry is down."""

    is_registry_down = False

    def serialize(self, data: str | None) -> bytes | None:
        return None if data is None else data.encode()

    def deserialize(self, data: bytes | None) -> str | None:
        if self.is_registry_down and data == b"new":
            raise RegistryError("The registry can't be reached.", is_temporary=True)
        return None if data is None else data.decode()


def test_a_join_waits_while_its_global_table_waits_for_the_schema_registry() -> None:
    serde = RegisteredText()
    beds = Topic("beds", key=str, value=serde)
    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).join(app.global_table(beds), lambda pulse, _: pulse, on=str).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, beds.name)
        runner = (await node.start(app)).runner
        serde.is_registry_down = True
        await node.send(beds, **{"72": "new", "80": "old"})
        await node.settle()
        await node.send(PULSES, ana=72, ben=80)
        await node.settle()
        assert runner.health.status == "waiting"
        serde.is_registry_down = False
        await node.settle()
        assert await node.read(OUT) == [("ana", 72), ("ben", 80)]
        assert runner.health

    with_a_node(check)


def test_a_table_restored_from_its_topic_waits_for_the_schema_registry() -> None:
    serde = RegisteredText()
    beds = Topic("beds", key=str, value=serde)
    app = App("ward", bootstrap_servers=SERVERS, topology_optimization="all", **DEAD_LETTERS)
    app.stream(PULSES).join(app.table(beds), lambda pulse, _: pulse).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, beds.name, FAILED.name)
        await node.send(beds, ana="old", ben="new", eva="old")
        (await node.start(app)).runner.stop(leave_group=True)
        await node.settle()
        serde.is_registry_down = True
        await node.start(app)
        await node.send(PULSES, ana=72, ben=80, eva=64)
        await node.settle()
        serde.is_registry_down = False
        assert await node.read(OUT) == [("ana", 72), ("ben", 80), ("eva", 64)]

    with_a_node(check)


class UnregisteredText(RegisteredText):
    """A serde that must register its schema."""

    id_in_header = False
    is_refused = False

    async def register(self, subject: str) -> None:
        self.register_blocking(subject)

    def register_blocking(self, _subject: str) -> None:
        if self.is_registry_down or self.is_refused:
            raise RegistryError("The registry has failed.", is_temporary=self.is_registry_down)

    def needs_look_up(self, _data: bytes) -> bool:
        return False

    async def look_up(self, _data: bytes) -> None:
        pass

    def header_size(self, _data: bytes) -> int:
        return 0


def test_an_application_waits_for_the_schema_registry_at_startup() -> None:
    serde = UnregisteredText()
    texts = Topic(OUT.name, key=str, value=serde)
    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).map_values(str).to(texts)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, ana=72)
        serde.is_registry_down = True
        runner = (await node.start(app)).runner
        assert str(runner.health) == "starting: The application is waiting for the schema registry."
        serde.is_registry_down = False
        assert await node.read(texts) == [("ana", "72")]

    with_a_node(check)


def test_an_application_fails_at_startup_if_its_schema_is_rejected() -> None:
    serde = UnregisteredText()
    serde.is_refused = True
    app = App("ward", bootstrap_servers=SERVERS)
    texts = Topic(OUT.name, key=str, value=serde)
    app.stream(PULSES).map_values(str).to(texts)

    async def check(node: SimulatedNode) -> None:
        with pytest.raises(RegistryError):
            await node.start(app)

    with_a_node(check)


@pytest.mark.parametrize("is_global", [False, True])
def test_a_table_whose_stored_values_need_the_schema_registry_waits_for_it(is_global: bool) -> None:
    serde = RegisteredText()
    beds = Topic("beds", key=str, value=serde)
    app = App("ward", bootstrap_servers=SERVERS)
    if is_global:
        app.stream(PULSES).join(app.global_table(beds), lambda pulse, _: pulse, on=lambda _: "ana").to(OUT)
    else:
        app.stream(PULSES).join(app.table(beds), lambda pulse, _: pulse).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, beds.name)
        await node.send(beds, ana="new")
        process = await node.start(app)
        serde.is_registry_down = True
        await process.inject(ProcessFault.RESTART, 1)
        await node.send(PULSES, ana=72)
        await node.settle()
        assert "is waiting for the schema registry" in process.runner.health.reason
        serde.is_registry_down = False
        assert await node.read(OUT) == [("ana", 72)]

    with_a_node(check)
