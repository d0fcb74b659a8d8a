"""Tests for rolling upgrades. An orchestrator stops an old process only once a new one is ready, so a new
process must not stay unready while it waits."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, NoReturn

import pytest

from ottla.client import Admin
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.streams import App, Topic, TopologyError
from tests.streams.runtime.test_outages import OUT, PULSES
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration


def counting(*stores: str, **settings: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    counts = [app.stream(PULSES).group_by_key().count(store) for store in stores]
    counts[0].to(OUT)
    return app


@pytest.mark.parametrize("new_stores", [["counts"], ["counts", "more"]])
def test_each_new_process_is_ready_before_an_old_one_stops(new_stores: list[str]) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        old = [await node.start(counting("counts")) for _ in range(2)]
        for process in old:
            new = await node.start(counting(*new_stores))
            assert new.runner.health
            await node.send(PULSES, ana=72)
            await process.stop()
        await node.send(PULSES, ana=72)
        assert await node.read(OUT) == [("ana", 1), ("ana", 2), ("ana", 3)]
        assert str(new.runner.health) == "running"

    with_a_node(check)


def test_a_new_version_is_ready_before_it_constructs_a_processor() -> None:
    def load_model(_context: object) -> NoReturn:
        raise FileNotFoundError

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        old = await node.start(counting("counts"))
        new = counting("counts", "more")
        new.stream(PULSES).process(load_model)
        assert (await node.start(new)).runner.health
        await old.stop()
        with pytest.raises(FileNotFoundError):
            await node.settle()

    with_a_node(check)


BEDS = Topic("beds", key=str, value=int)
UNFIT_STEPS: dict[str, Callable[[App], object]] = {
    "absent are missing": lambda app: app.stream(Topic("absent")).foreach(print),
    "same number of partitions": lambda app: app.stream(PULSES).join(app.table(BEDS), max),
    "can't be created": lambda app: app.stream(PULSES).group_by_key().count("col.liding"),
    "written by 401 tasks": lambda app: (
        app.stream(BEDS)
        .repartition("wide", partitions=401)
        .repartition("narrow", partitions=1)
        .to_table("last", history=timedelta(days=1), late="drop")
    ),
}


@pytest.mark.parametrize("reason", UNFIT_STEPS)
def test_a_version_incompatible_with_its_topics_exits_before_it_is_ready(reason: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        await node.create(BEDS.name, "ward-col_liding-changelog")
        old = await node.start(counting("counts"))
        new = counting("counts")
        UNFIT_STEPS[reason](new)
        with pytest.raises(TopologyError, match=reason):
            await node.start(new)
        assert not node.processes[-1].runner.running.is_set()
        assert old.runner.health

    with_a_node(check)


def test_a_new_version_is_not_ready_without_its_output_topic() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, OUT.name)
        await node.start(counting("counts"))
        new = counting("counts", "more")
        new.stream(PULSES).to(BEDS)
        assert "starting: Output topics not found" in str((await node.start(new)).runner.health)

    with_a_node(check, {"auto.create.topics.enable": "false"})


WITH_ACLS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}


async def allow_only(operation: Operation, topic: str, principal: str = "User:ANONYMOUS") -> None:
    resource = ResourceType.TOPIC, topic, PatternType.LITERAL
    async with Admin(bootstrap_servers=SERVERS) as admin:
        await admin.create_acls([Acl(*resource, principal, "*", operation, PermissionType.ALLOW)])


@pytest.mark.parametrize(("operation", "topic"), [("READ", BEDS.name), ("WRITE", OUT.name)])
def test_a_new_version_missing_a_permission_exits_before_it_is_ready(operation: str, topic: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, BEDS.name, OUT.name)
        await node.start(counting("counts"))
        await allow_only(Operation.DESCRIBE, topic)
        new = counting("counts")
        new.stream(BEDS).to(OUT)
        with pytest.raises(TopologyError, match=f"{operation} permission for {topic}") as raised:
            await node.start(new)
        assert f"acls allow User:NAME {operation.lower()} --topic {topic} " in str(raised.value)

    with_a_node(check, WITH_ACLS)


@pytest.mark.parametrize("topic", [BEDS.name, "failed"])
def test_a_compatible_version_still_checks_its_output_and_dead_letter_topics(topic: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, topic)
        await allow_only(Operation.READ, topic)
        await node.start(counting("counts"))
        new = counting("counts", dead_letter_topic="failed", retry_delays_ms=[])
        new.stream(PULSES).to(BEDS)
        with pytest.raises(TopologyError, match=f"WRITE permission for {topic}"):
            await node.start(new)

    with_a_node(check, WITH_ACLS)


@pytest.mark.parametrize("topic", ["hidden", "invalid name"])
def test_a_new_version_is_not_ready_if_brokers_would_refuse_to_create_its_output(topic: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await allow_only(Operation.WRITE, "hidden", "User:another")
        await node.start(counting("counts"))
        new = counting("counts", "more")
        new.stream(PULSES).to(Topic(topic, key=str, value=int))
        assert f"not found yet: [{topic}]" in str((await node.start(new)).runner.health)

    with_a_node(check, WITH_ACLS)


@pytest.mark.parametrize("new_stores", [["counts"], ["counts", "more"]])
def test_a_version_whose_table_gained_partitions_exits_before_it_is_ready(new_stores: list[str]) -> None:
    def with_table(app: App) -> App:
        app.stream(PULSES).merge(app.table(BEDS, name="beds").to_stream())
        return app

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        await node.create(BEDS.name)
        await node.start(with_table(counting("counts")))
        node.processes.clear()  # the old version exits too, once it notices the new partition
        await node.grow(BEDS.name, partitions=2)
        with pytest.raises(TopologyError, match="Keys have moved"):
            await node.start(with_table(counting(*new_stores)))
        assert not node.processes[-1].runner.running.is_set()

    with_a_node(check)


@pytest.mark.parametrize("principal", ["User:ANONYMOUS", "User:another"], ids=["missing", "hidden"])
def test_a_new_version_is_not_ready_without_its_dead_letter_topic(principal: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, OUT.name)
        await node.start(counting("counts"))
        await allow_only(Operation.WRITE, "failed", principal)
        cluster = ResourceType.CLUSTER, "kafka-cluster", PatternType.LITERAL
        async with Admin(bootstrap_servers=SERVERS) as admin:  # with any ACL, the cluster refuses CREATE
            await admin.create_acls(
                [Acl(*cluster, "User:ANONYMOUS", "*", Operation.CLUSTER_ACTION, PermissionType.ALLOW)]
            )
        new = await node.start(counting("counts", "more", dead_letter_topic="failed", retry_delays_ms=[]))
        assert "not found yet: [failed]" in str(new.runner.health)

    with_a_node(check, WITH_ACLS | {"auto.create.topics.enable": "false"})
