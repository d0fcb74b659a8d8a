"""Tests that an application stops or warns if producers put equal keys in different partitions."""

import asyncio
from collections.abc import Callable, Iterable
from contextlib import nullcontext
from itertools import product
from typing import Any
from zlib import crc32

import pytest

from ottla.protocol.murmur2 import murmur2
from ottla.streams import App, Topic, TopologyError
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

BEDS, PULSES = Topic("beds", key=str, value=int), Topic("pulses", key=str, value=int)
_HASHES: dict[str, Callable[[bytes], int]] = {
    "java": lambda key: murmur2(key) & 0x7FFFFFFF,
    "librdkafka": crc32,
    "custom": sum,
}


@pytest.mark.parametrize(
    ("of_beds", "of_pulses", "is_repartitioned", "warnings"),
    [
        ("librdkafka", "java", False, 1),
        ("librdkafka", "librdkafka", True, 1),
        ("librdkafka", "librdkafka", False, 0),
        ("java", "librdkafka", True, 0),
    ],
)
def test_joining_topics_with_different_partitioners_logs_the_setting_to_change(
    caplog: pytest.LogCaptureFixture, of_beds: str, of_pulses: str, warnings: int, *, is_repartitioned: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        pulses = app.stream(PULSES)
        (pulses.repartition("by-key") if is_repartitioned else pulses).join(app.table(BEDS), max)
        await node.create(BEDS.name, PULSES.name, partitions=3)
        await write(node, BEDS, of_beds, range(20))
        await write(node, PULSES, of_pulses, range(20, 40))  # no key is seen twice, so there is no proof
        await node.start(app)
        assert caplog.text.count("set partitioner=murmur2_random") == warnings
        assert caplog.text.count("keys in beds are") == warnings

    with_a_node(check)


def count(app: App) -> None:
    app.stream(PULSES).group_by_key().count("beats")


def join(app: App) -> None:
    app.stream(PULSES).join(app.table(BEDS), max)


async def write(
    node: SimulatedNode, topic: Topic[str, Any], client: str, keys: Iterable[object], value: int | None = 1
) -> None:
    for key in map(str, keys):
        await node.producer.enqueue(topic, value, key=key, partition=_HASHES[client](key.encode()) % 3)
    await node.producer.flush()


def run(steps: Callable[[App], object], *writes: tuple[Topic[str, int], str, Iterable[object]]) -> None:
    """Run an application while these producers write their keys, one after the other."""

    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        steps(app)
        await node.create(BEDS.name, PULSES.name, partitions=3)
        await node.start(app)
        for topic, client, keys in writes:
            await write(node, topic, client, keys)
            await node.settle()

    with_a_node(check)


@pytest.mark.parametrize(
    ("steps", "topic"),
    [
        (count, PULSES),
        (join, BEDS),
        (lambda app: app.stream(PULSES).repartition("by-key").join(app.table(BEDS), max), BEDS),
    ],
    ids=["count", "join", "repartitioned join"],
)
def test_a_key_from_producers_with_different_partitioners_stops_a_stateful_step(
    steps: Callable[[App], object], topic: Topic[str, int]
) -> None:
    patients = [f"patient-{number}" for number in range(20)]
    with pytest.raises(TopologyError, match=r"partitioner=murmur2_random.*repartition.*reset") as raised:
        run(steps, (topic, "librdkafka", patients), (PULSES, "java", patients))
    assert "patient-" not in str(raised.value)


def test_a_table_that_is_repartitioned_as_the_error_suggests_joins_every_record() -> None:
    async def check(node: SimulatedNode) -> None:
        app, joined = App("ward", bootstrap_servers=SERVERS), Topic("joined", key=str, value=int)
        beds = app.stream(BEDS).repartition("beds-by-key").to_table("beds")
        app.stream(PULSES).repartition("pulses-by-key").join(beds, max).to(joined)
        await node.create(BEDS.name, PULSES.name, joined.name, partitions=3)
        await write(node, BEDS, "librdkafka", range(20))
        await asyncio.sleep(1)
        await write(node, PULSES, "java", range(20))
        await node.start(app)
        assert sorted(int(key) for key, _ in await node.read(joined)) == [*range(20)]

    with_a_node(check)


@pytest.mark.parametrize("keys", [range(20), range(24_980, 25_000)], ids=["old keys", "recent keys"])
def test_mixed_partitioners_are_found_among_more_keys_than_are_remembered(keys: range) -> None:
    with pytest.raises(TopologyError, match="murmur2_random"):
        run(count, (PULSES, "java", range(25_000)), (PULSES, "librdkafka", keys))


def test_producers_with_different_partitioners_may_count_different_keys() -> None:
    run(count, (PULSES, "java", range(20)), (PULSES, "librdkafka", range(20, 40)))


@pytest.mark.parametrize(
    ("steps", "clients", "warnings"),
    [
        (count, ["java", "librdkafka"], 3),
        (join, ["java", "librdkafka"], 3),
        (count, ["java"], 0),
        (count, ["librdkafka"], 0),
        (count, ["custom"], 0),
    ],
)
def test_each_process_with_a_single_partition_warns_once_about_mixed_partitioners(
    caplog: pytest.LogCaptureFixture, steps: Callable[[App], object], clients: list[str], warnings: int
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        steps(app)
        await node.create(BEDS.name, PULSES.name, partitions=3)
        started = [await node.start(app) for _ in range(3)]
        while {len(process.runner.tasks) for process in started} != {1}:
            await node.settle()

        for client in clients * 2:
            await write(node, PULSES, client, (f"patient-{number}" for number in range(40)))
            await node.settle()

    with_a_node(check)
    assert caplog.text.count("set partitioner=murmur2_random") == warnings
    assert "patient-" not in caplog.text


def count_separately(app: App) -> None:
    pulses, beds = (app.stream(topic).group_by_key().count(topic.name) for topic in (PULSES, BEDS))
    pulses.to_stream().merge(beds.to_stream()).to(Topic("out", key=str, value=int))


@pytest.mark.parametrize(
    ("steps", "topic"),
    [
        (lambda app: app.stream(PULSES).to(BEDS), PULSES),
        (lambda app: app.stream(PULSES).repartition("by-key").group_by_key().count("beats"), PULSES),
        (lambda app: app.stream(PULSES).join(app.global_table(BEDS), max, on=str), PULSES),
        (count_separately, BEDS),
    ],
    ids=["no state", "repartition", "global table", "separate stores"],
)
def test_mixed_partitioners_are_ignored_in_steps_that_they_cannot_harm(
    caplog: pytest.LogCaptureFixture, steps: Callable[[App], object], topic: Topic[str, int]
) -> None:
    run(steps, (topic, "librdkafka", range(20)), (PULSES, "java", range(20)))
    assert "murmur2_random" not in caplog.text


def test_a_key_that_is_written_to_every_partition_on_purpose_does_not_stop_the_application() -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        count(app)
        await node.create(PULSES.name, partitions=3)
        process = await node.start(app)
        for key, partition in product(map(str, range(20)), range(3)):
            await node.producer.send(PULSES, 1, key=key, partition=partition)
            await asyncio.sleep(0.05)
        await node.settle()
        assert [sum(count for _, count in task.stores["beats"].items()) for task in process.runner.tasks] == [
            20
        ] * 3

    with_a_node(check)


@pytest.mark.parametrize(("processes", "stops"), [(1, True), (2, True), (3, True), (6, False)])
def test_a_split_key_is_only_found_by_a_process_that_has_both_partitions(
    processes: int, *, stops: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        count(app)
        await node.create(PULSES.name, partitions=6)
        started = [await node.start(app) for _ in range(processes)]
        while {len(process.runner.tasks) for process in started} != {6 // processes}:
            await node.settle()

        for client, key in product(("java", "librdkafka"), map(str, range(100))):
            await node.producer.send(PULSES, 1, key=key, partition=_HASHES[client](key.encode()) % 6)
        with pytest.raises(TopologyError, match="murmur2_random") if stops else nullcontext():
            await node.settle()

    with_a_node(check)
