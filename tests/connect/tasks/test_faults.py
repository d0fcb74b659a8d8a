"""Tests for tasks on a simulated broker, with outages and a shutdown or cancellation at every step."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress

import pytest

from ottla.client import Admin, Consumer, Producer
from ottla.client.admin import ALL_OPERATIONS, Acl, Operation, PatternType, PermissionType, ResourceType
from ottla.connect import ConnectError, Retry, SinkRecord, Source, SourceRecord
from ottla.connect.core.source_offsets import SourceOffset, decode_offset
from ottla.connect.tasks.runner import Runner
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.connect.tasks.running import FILE, Collector, Storage, exactly_once, line, runner, running
from tests.sim.scenarios.single_node import HOST, PORT, single_node

pytestmark = pytest.mark.integration
SERVERS = f"{HOST}:{PORT}"
SINK = {"name": "sink", "topics": "lines"}
KEEPS_WRONG = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "failed"}
EXACTLY_ONCE = exactly_once("offsets")
both_deliveries = pytest.mark.parametrize("worker", [{}, EXACTLY_ONCE], ids=["at least once", "exactly once"])


def simulate(check: Callable[[SimMachine], Awaitable[None]], keys: Mapping[str, str] | None = None) -> None:
    world = SimWorld(1)
    own = {"transaction.state.log.num.partitions": "1", "auto.create.topics.enable": "false"}
    machine = single_node(world, {**own, **(keys or {})})

    async def live() -> None:
        await machine.start()
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.create_topic("lines", 3)
            await admin.create_topic("offsets", 1)
        await check(machine)

    world.run(live())


async def read(topic: str) -> list[tuple[bytes, bytes]]:
    async with Consumer(
        topic, bootstrap_servers=SERVERS, auto_offset_reset="earliest", isolation_level="read_committed"
    ) as consumer:
        found: list[tuple[bytes, bytes]] = []
        while records := await consumer.poll(timeout_ms=700):
            found += [(each.key or b"", each.value or b"") for each in records]
        return found


async def numbers() -> list[int]:
    return sorted(int(value) for _, value in await read("lines"))


async def produce(*values: int) -> None:
    async with Producer(bootstrap_servers=SERVERS) as producer:
        for value in values:
            await producer.enqueue("lines", str(value), key=str(value))


class TopicStorage(Storage):
    """Also has the offsets that transactions have written."""

    async def load(self) -> list[SourceOffset]:
        return [*self.offsets, *(decode_offset(*each)[1] for each in await read("offsets"))]


class Counter(Source):
    last: int

    async def poll(self) -> list[SourceRecord]:
        first = (self.task.offset(FILE) or {"line": 0})["line"] + 1
        return [line("lines", at, at, str(at)) for at in range(first, min(first + 3, self.last + 1))]


async def end_after(task: Runner, has_begun: Callable[[], object], iterations: int, how: str) -> None:
    """Run a task, and stop or cancel it some iterations of the event loop after an event."""
    before = asyncio.all_tasks()
    run = asyncio.create_task(task.run())
    while not has_begun():  # in virtual time
        await asyncio.sleep(0.003)
    for _ in range(iterations):
        await asyncio.sleep(0.0002 * (_ % 2))
    (task.stop if how == "stop" else run.cancel)()
    with suppress(asyncio.CancelledError):
        await run
    await asyncio.sleep(0.1)
    left = [each for each in asyncio.all_tasks() - before if "/server/" not in repr(each)]
    assert not left


@both_deliveries
@pytest.mark.parametrize("how", ["stop", "cancel"])
def test_a_source_interrupted_at_any_step_loses_nothing(worker: dict[str, str], how: str) -> None:
    async def check(_: SimMachine) -> None:
        storage, last = TopicStorage(), 0
        for iterations in range(0, 45, 3):
            last += 7
            for at_start in (True, False):
                task = runner(SERVERS, Counter(last=last), {"name": "source"}, worker, storage)
                await end_after(task, lambda: at_start or task.progress.is_started, iterations, how)  # noqa: B023
        async with running(runner(SERVERS, Counter(last=last), {"name": "source"}, worker, storage)):
            await asyncio.sleep(5)
        found = await numbers()
        may_repeat = how == "cancel" and not worker
        assert (sorted(set(found)) if may_repeat else found) == list(range(1, last + 1))

    simulate(check)


@pytest.mark.parametrize("how", ["stop", "cancel"])
def test_a_sink_interrupted_at_any_step_loses_nothing(how: str) -> None:
    async def check(_: SimMachine) -> None:
        flushed, last = list[object](), 0
        worker = {"offset.flush.interval.ms": "2", "consumer.max.poll.records": "2"}
        worker["consumer.session.timeout.ms"] = "6000"
        for iterations in range(0, 45, 3):
            await produce(*range(last, last := last + 8))
            for at_start in (True, False):
                sink = Collector()
                task = runner(SERVERS, sink, SINK, worker)
                await end_after(task, lambda: at_start or sink.written, iterations, how)  # noqa: B023
                flushed += sink.flushed
        sink = Collector()
        async with running(runner(SERVERS, sink, SINK)):
            await asyncio.sleep(10)
        found = sorted(int(str(each)) for each in flushed + sink.flushed)
        assert flushed
        assert (found if how == "stop" else sorted(set(found))) == list(range(last))

    simulate(check)


@pytest.mark.parametrize(("worker", "outage_s"), [({}, 200), (EXACTLY_ONCE, 20)])
def test_a_source_survives_an_outage_and_reports_what_it_is_waiting_for(
    worker: dict[str, str], outage_s: int
) -> None:
    async def check(machine: SimMachine) -> None:
        source = Counter(last=3)
        machine.kill()
        async with running(runner(SERVERS, source, {}, worker)) as task:
            await asyncio.sleep(15)
            assert (task.progress.is_started, task.progress.step) == (False, "a connection to Kafka")
            await machine.start()
            await asyncio.sleep(10)
            machine.kill()
            source.last = 30
            await asyncio.sleep(outage_s)
            assert task.progress.step is not None
            assert asyncio.get_running_loop().time() - task.progress.step_since_s > outage_s - 1
            await machine.start()
            await asyncio.sleep(15)
            assert task.progress.step is None
        assert await numbers() == list(range(1, 31))

    simulate(check)


def test_a_sink_survives_an_outage() -> None:
    async def check(machine: SimMachine) -> None:
        sink = Collector()
        await produce(1)
        async with running(runner(SERVERS, sink, SINK, {"offset.flush.interval.ms": "10000"})) as task:
            await asyncio.sleep(5)
            machine.kill()
            await asyncio.sleep(130)
            assert (task.progress.step, task.progress.lag) == ("a connection to Kafka", None)
            await machine.start()
            await produce(2)
            await asyncio.sleep(60)
            assert (task.progress.step, task.progress.lag) == (None, 0)
        assert sink.flushed == ["1", "2"]

    simulate(check)


@both_deliveries
def test_shutdown_during_an_outage_is_timely_and_stores_no_offsets_for_unwritten_records(
    worker: dict[str, str],
) -> None:
    async def check(machine: SimMachine) -> None:
        source, storage, now_s = Counter(last=3), TopicStorage(), asyncio.get_running_loop().time
        async with running(runner(SERVERS, source, {}, worker, storage)):
            await asyncio.sleep(5)
            machine.kill()
            source.last = 9
            await asyncio.sleep(5)
            stopped_s = now_s()
        assert now_s() - stopped_s < 5
        await machine.start()
        assert (await storage.load())[-1].offset == {"line": 3}

    simulate(check)


@both_deliveries
@pytest.mark.parametrize("gives_up", [False, True])
def test_a_source_cannot_exhaust_memory_during_an_outage(worker: dict[str, str], *, gives_up: bool) -> None:
    class Flood(Source):
        async def run(self) -> None:
            await self.task.send(line("lines", "", 0))
            await asyncio.sleep(3)
            for number in range(1, 500):
                with suppress(TimeoutError, Retry):
                    async with asyncio.timeout(0.01 if gives_up else None):
                        await self.task.enqueue(line("lines", "x" * 500_000, number))

    async def check(machine: SimMachine) -> None:
        source = Flood()
        async with running(runner(SERVERS, source, {}, worker)):
            await asyncio.sleep(3)
            machine.kill()
            await asyncio.sleep(10)
            assert 2 < (source.task.offset(FILE) or {})["line"] * 0.5 < 60

    simulate(check)


def test_a_missing_topic_is_shown_as_the_current_step_until_it_exists() -> None:
    class Elsewhere(Source):
        async def run(self) -> None:
            await self.task.send(line("later", 1, 1))

    async def check(_: SimMachine) -> None:
        async with running(runner(SERVERS, Elsewhere())) as task, Admin(bootstrap_servers=SERVERS) as admin:
            await asyncio.sleep(10)
            assert task.progress.step == "the topic later"
            await admin.create_topic("later")
            await asyncio.sleep(2)
            assert task.progress.records == 1

    simulate(check)


def test_slow_sinks_finish_even_if_they_keep_being_evicted_from_the_group() -> None:
    class Slow(Collector):
        async def write(self, records: Sequence[SinkRecord]) -> None:
            await asyncio.sleep(20)
            await super().write(records)

    async def check(_: SimMachine) -> None:
        await produce(*range(9))
        first, second, worker = Slow(), Slow(), {"consumer.max.poll.interval.ms": "7000"}
        keys = SINK | {"handler.timeout.ms": "30000"}
        async with running(runner(SERVERS, first, keys, worker)) as one:
            await asyncio.sleep(3)
            async with running(runner(SERVERS, second, keys, worker)) as other:
                await asyncio.sleep(150)
                assert (one.progress.lag, other.progress.lag) == (0, 0)
        assert {int(str(each)) for each in first.flushed + second.flushed} == set(range(9))

    simulate(check)


class Routed(Source):
    """Has a numbered record for each topic that a sender has chosen."""

    def __post_init__(self) -> None:
        self.topics: list[str] = []

    async def run(self) -> None:
        for number, topic in enumerate(self.topics):
            await self.task.enqueue(SourceRecord(topic=topic, value=number, is_topic_from_sender=True))


@both_deliveries
def test_a_missing_sender_chosen_topic_affects_only_its_records(worker: dict[str, str]) -> None:
    source = Routed()
    source.topics = ["lines", *["missing"] * 100, *(f"missing-{each}" for each in range(5)), "lines"]

    async def check(_: SimMachine) -> None:
        async with running(runner(SERVERS, source, KEEPS_WRONG, worker)) as task:
            await asyncio.sleep(20)
            assert "The topic does not exist" in (task.progress.last_error or "")
        assert await numbers() == [0, 106]
        assert [int(value) for _, value in await read("failed")] == list(range(1, 106))

    simulate(check)


def test_a_sender_that_invents_topics_delays_the_others_only_briefly() -> None:
    source = Routed()
    source.topics = [*(f"missing-{each}" for each in range(30)), "lines"]

    async def check(_: SimMachine) -> None:
        async with running(runner(SERVERS, source, {"errors.tolerance": "all"})):
            await asyncio.sleep(13)
            assert await numbers() == [30]

    simulate(check)


def test_an_outage_does_not_make_a_sender_chosen_topic_count_as_missing() -> None:
    class Late(Source):
        async def run(self) -> None:
            await asyncio.sleep(10)
            await self.task.send(SourceRecord(topic="lines", value=1, is_topic_from_sender=True))

    async def check(machine: SimMachine) -> None:
        async with running(runner(SERVERS, Late(), {"errors.tolerance": "all"})):
            await asyncio.sleep(5)
            machine.kill()
            await asyncio.sleep(200)
            await machine.start()
            await asyncio.sleep(20)
        assert await numbers() == [1]

    simulate(check)


@both_deliveries
@pytest.mark.parametrize("denied", [ALL_OPERATIONS, Operation.WRITE, Operation.CREATE])
def test_a_forbidden_sender_chosen_topic_affects_only_its_records(
    worker: dict[str, str], denied: int
) -> None:
    source = Routed()
    source.topics = ["lines", "forbidden", "lines", "forbidden", "lines"]
    allowed = Acl(
        ResourceType.TOPIC,
        "forbidden",
        PatternType.LITERAL,
        "User:*",
        "*",
        ALL_OPERATIONS,
        PermissionType.ALLOW,
    )
    creation = {f"topic.creation.default.{each}": "1" for each in ("partitions", "replication.factor")}

    async def check(_: SimMachine) -> None:
        async with Admin(bootstrap_servers=SERVERS) as admin:
            of_cluster = allowed._replace(resource_type=ResourceType.CLUSTER, resource_name="kafka-cluster")
            await admin.create_acls([allowed, of_cluster])
            targets = [allowed, of_cluster] if denied is Operation.CREATE else [allowed]
            await admin.create_acls(
                [each._replace(operation=denied, permission_type=PermissionType.DENY) for each in targets]
            )
        async with running(runner(SERVERS, source, KEEPS_WRONG | creation, worker)):
            await asyncio.sleep(10)
        assert await numbers() == [0, 2, 4]
        assert [value for _, value in await read("failed")] == [b"1", b"3"]

    simulate(check, {"authorizer.class.name": STANDARD_AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})


def test_a_deleted_sender_chosen_topic_fails_the_task_instead_of_blocking_it() -> None:
    class Deleting(Source):
        async def run(self) -> None:
            record = SourceRecord(topic="lines", value=1, is_topic_from_sender=True)
            await self.task.send(record)
            async with Admin(bootstrap_servers=SERVERS) as admin:
                await admin.delete_topics(["lines"])
            await self.task.send(record)

    async def check(_: SimMachine) -> None:
        with pytest.raises(ConnectError, match="The topic lines was deleted"):
            await asyncio.wait_for(runner(SERVERS, Deleting()).run(), 60)

    simulate(check)
