"""Tests that a partially failing service blocks only the tasks that need it, and that a blocked task reports
its position."""

import asyncio
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest

from ottla.client import Admin, MetricName
from ottla.client.admin import Acl, Operation, PatternType, PermissionType, ResourceType
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.failure_policy import HandlerTimedOut
from ottla.client.serdes.serde import RegistryError
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.sim.streams.process import ProcessFault, SimProcess
from ottla.streams import App, Stream, Topic
from tests.streams.runtime.test_outages import DEAD_LETTERS, FAILED, OUT, PULSES
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.panic import PanicException

pytestmark = pytest.mark.integration
with_each_guarantee = pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
with_each_kind_of_step = pytest.mark.parametrize("is_async", [False, True])
FIRST = TopicPartition(PULSES.name, 0)


class HttpError(Exception):
    def __init__(self, status: int) -> None:
        self.status = status


def new_app(**settings: Any) -> App:
    return App("ward", bootstrap_servers=SERVERS, stall_timeout_ms=5_000, **settings)


def calling(
    app: App, service: Callable[[int], int], is_async: bool, pulses: Stream[str, int] | None = None
) -> Stream[str, int]:
    async def call(pulse: int) -> int:
        await asyncio.sleep(0.001)
        return service(pulse)

    pulses = pulses or app.stream(PULSES)
    return pulses.map_values_async(call) if is_async else pulses.map_values(service)


async def send(node: SimulatedNode, *partitions: range | list[int]) -> None:
    """Write these pulses to the partitions 0, 1 and so on. Each record has its own key."""
    for partition, pulses in enumerate(partitions):
        for pulse in pulses:
            await node.producer.enqueue(PULSES, pulse, key=str(pulse), partition=partition)
    await node.producer.flush()


async def prepare(node: SimulatedNode, *partitions: range | list[int]) -> None:
    await node.create(PULSES.name, partitions=len(partitions))
    await node.create(OUT.name, FAILED.name)
    await send(node, *partitions)


async def values(node: SimulatedNode, topic: Topic[str, int] = OUT) -> list[int]:
    return [value for _, value in await node.read(topic)]


def waits(process: SimProcess) -> list[tuple[TopicPartition, int, str]]:
    return [(wait.partition, wait.offset, wait.error_class) for wait in process.runner.health.waiting_records]


def refuse_negative(pulse: int) -> int:
    if pulse < 0:
        raise HttpError(502)
    return pulse


async def hang_for_negative(pulse: int) -> int:
    if pulse < 0:
        await asyncio.Event().wait()
    return pulse


@with_each_guarantee
@with_each_kind_of_step
@pytest.mark.parametrize("partitions", [1, 4])
def test_all_results_are_produced_despite_a_rate_limited_service(
    guarantee: str, is_async: bool, partitions: int
) -> None:
    by_second, accepted = Counter[int](), Counter[int]()

    def service(pulse: int) -> int:
        second = int(asyncio.get_running_loop().time())
        by_second[second] += 1
        if by_second[second] > 10:
            raise HttpError(429)
        accepted[pulse] += 1
        return pulse

    app = new_app(processing_guarantee=guarantee)
    calling(app, service, is_async).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, *(range(first, 200, partitions) for first in range(partitions)))
        await node.start(app)
        await asyncio.sleep(60)
        results = await values(node)
        assert sorted(results if guarantee == "exactly_once_v2" else set(results)) == list(range(200))
        assert max(accepted.values()) <= 3

    with_a_node(check)


@pytest.mark.parametrize("status", [503, 500])
def test_a_retry_does_not_see_mutations_made_by_the_failed_call(status: int) -> None:
    errors = [HttpError(status), HttpError(status)]

    async def in_milligrams(dose: dict[str, int]) -> int:
        dose["amount"] *= 1_000
        if errors:
            raise errors.pop()
        return dose["amount"]

    app = new_app()
    app.stream(PULSES).map_values(lambda grams: {"amount": grams}).map_values_async(in_milligrams).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [2])
        await node.start(app)
        assert await values(node) == [2_000]

    with_a_node(check)


def test_transactions_return_to_their_full_size_after_a_failure() -> None:
    errors = [HttpError(429)]

    def service(pulse: int) -> int:
        if pulse == 1_000 and errors:
            raise errors.pop()
        return pulse

    app = new_app()
    calling(app, service, is_async=False).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, range(5_000))
        process = await node.start(app)
        assert await values(node) == list(range(5_000))
        assert process.runner.metrics.values()[MetricName("commit-total", "stream-thread-metrics")] < 150

    with_a_node(check)


@with_each_guarantee
@with_each_kind_of_step
def test_a_record_that_always_gets_502_blocks_only_its_own_task(guarantee: str, is_async: bool) -> None:
    calls = Counter[int]()

    def service(pulse: int) -> int:
        calls[pulse] += 1
        return refuse_negative(pulse)

    app = new_app(processing_guarantee=guarantee)
    calling(app, service, is_async).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, -2, 3], [])
        process = await node.start(app)
        for pulse in range(100, 300):
            await send(node, [], [pulse])
            await asyncio.sleep(0.05)
        assert list(dict.fromkeys(await values(node))) == [1, *range(100, 300)]
        assert {calls[pulse] for pulse in range(100, 300)} == {1}
        assert waits(process) == [(FIRST, 1, "HttpError")]
        assert process.runner.health.status == "stalled"
        assert process.runner.metrics.values()[MetricName("processing-stalled", "stream-metrics")] == 1

    with_a_node(check)


def test_records_discarded_by_a_failure_do_not_affect_the_state() -> None:
    calls = Counter[int]()

    def service(pulse: int) -> int:
        calls[pulse] += 1
        if pulse % 7 == 0 and calls[pulse] == 1:
            raise HttpError(429)
        return pulse

    app = new_app()
    counts = app.stream(PULSES).group_by(lambda _: "all", key=str).count("counts")
    counts.to_stream().map_values(service).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, range(30), range(30, 60))
        await node.start(app)
        await asyncio.sleep(15)
        assert await values(node) == list(range(1, 61))

    with_a_node(check)


@with_each_kind_of_step
def test_tasks_share_one_backoff_during_an_outage(is_async: bool) -> None:
    calls, outage = [], [ConnectionRefusedError]

    def service(pulse: int) -> int:
        calls.append(pulse)
        if outage:
            raise outage[0]
        return pulse

    app = new_app(**DEAD_LETTERS)
    calling(app, service, is_async).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, *(range(first, 80, 8) for first in range(8)))
        await node.start(app)
        await asyncio.sleep(10)
        calls.clear()
        await asyncio.sleep(41)
        assert 8 <= len(calls) <= 9
        assert set(calls) == set(range(8))
        outage.clear()
        await asyncio.sleep(5)
        assert sorted(await values(node)) == list(range(80))

    with_a_node(check)


def test_no_later_call_for_a_key_starts_while_its_record_is_blocked() -> None:
    calls = []

    def service(pulse: int) -> int:
        calls.append(pulse)
        return refuse_negative(pulse)

    app = new_app(**DEAD_LETTERS)
    calling(app, service, is_async=True).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [])
        for pulse in (1, 2, -3, 4):
            await node.producer.send(PULSES, pulse, key="ana")
        await node.start(app)
        assert set(calls) == {1, 2, -3}

    with_a_node(check)


@with_each_guarantee
@pytest.mark.parametrize("timeout", ["handler_timeout_ms", "max_poll_interval_ms"])
def test_an_overdue_call_counts_as_a_failed_attempt(guarantee: str, timeout: str) -> None:
    calls = Counter[int]()

    async def service(pulse: int) -> int:
        calls[pulse] += 1
        return await hang_for_negative(pulse)

    app = new_app(
        processing_guarantee=guarantee,
        retry_delays_ms=[100],
        **{timeout: 15_000},
        dead_letter_topic=FAILED.name,
    )
    app.stream(PULSES).map_values_async(service).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, 2, -3, 4])
        process = await node.start(app)
        await asyncio.sleep(5)
        assert waits(process) == [(FIRST, 2, "")]
        await asyncio.sleep(10)
        assert waits(process) == [(FIRST, 2, "HandlerTimedOut")]
        await asyncio.sleep(15)
        assert set(await values(node)) == {1, 2, 4}
        assert await values(node, FAILED) == [-3]
        assert calls[-3] == 2
        assert process.runner.health

    with_a_node(check)


@pytest.mark.parametrize("settings", [{}, {"error_handler": lambda _: "fail"}])
def test_an_overdue_call_that_is_not_skipped_stops_the_application(settings: Any) -> None:
    app = new_app(handler_timeout_ms=1_000, retry_delays_ms=[], **settings)
    app.stream(PULSES).map_values_async(hang_for_negative).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [-1])
        with pytest.raises(HandlerTimedOut, match="handler_timeout_ms=1000"):
            await node.start(app)

    with_a_node(check)


@with_each_guarantee
@pytest.mark.parametrize(("call_s", "results"), [(15, [1]), (200, [])])
def test_shutdown_waits_20_seconds_for_a_call_and_leaves_longer_ones_for_the_next_start(
    guarantee: str, call_s: int, results: list[int]
) -> None:
    durations_s = [call_s]

    async def service(pulse: int) -> int:
        await asyncio.sleep(durations_s.pop() if durations_s else 0)
        return pulse

    app = new_app(processing_guarantee=guarantee, **DEAD_LETTERS)
    app.stream(PULSES).map_values_async(service).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        process = await node.start(app)
        await asyncio.wait_for(process.stop(), 22)
        assert await values(node) == results
        process.start()
        assert await values(node) == [1]
        assert await values(node, FAILED) == []

    with_a_node(check)


def test_a_call_that_ignores_cancellation_blocks_its_task_and_fails_liveness() -> None:
    async def check(node: SimulatedNode) -> None:
        response = asyncio.Event()

        async def service(pulse: int) -> int:
            while pulse < 0 and not response.is_set():
                with suppress(asyncio.CancelledError):
                    await response.wait()
            return pulse

        app = new_app(handler_timeout_ms=1_000, retry_delays_ms=[100])
        app.stream(PULSES).map_values_async(service).to(OUT)
        await prepare(node, [-1, 2], [3])
        process = await node.start(app)
        found = await values(node), process.runner.health.is_alive
        response.set()
        assert found == ([3], False)
        assert await values(node) == [3, -1, 2]
        assert process.runner.health

    with_a_node(check)


def test_a_blocking_synchronous_step_is_reported_as_stalled_and_then_hung() -> None:
    async def check(node: SimulatedNode) -> None:
        seen: list[object] = []

        def service(pulse: int) -> int:
            for _ in range(2 if pulse < 0 and not seen else 0):
                node.world.loop.block(6)
                seen.append((node.processes[0].runner.health.status, waits(node.processes[0])))
            return pulse

        app = new_app(handler_timeout_ms=10_000)
        calling(app, service, is_async=False).to(OUT)
        await prepare(node, [1, -2])
        await node.start(app)
        assert seen == [("stalled", [(FIRST, 1, "")]), ("hung", [(FIRST, 1, "")])]

    with_a_node(check)


def test_suspending_the_process_does_not_make_a_call_overdue() -> None:
    async def service(pulse: int) -> int:
        for _ in range(8):
            await asyncio.sleep(0.5)
        return pulse

    app = new_app(handler_timeout_ms=5_000)
    app.stream(PULSES).map_values_async(service).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        await (await node.start(app)).inject(ProcessFault.BLOCK, 10)
        await node.settle()
        assert await values(node) == [1]

    with_a_node(check)


@with_each_kind_of_step
@pytest.mark.parametrize("error", [KeyError, ConnectionResetError])
def test_a_permanent_error_is_not_retried(error: type[Exception], is_async: bool) -> None:
    def service(_pulse: int) -> int:
        raise error

    app = new_app(retry_delays_ms=[60_000], permanent_errors=[error], dead_letter_topic=FAILED.name)
    calling(app, service, is_async).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        await node.start(app)
        assert await values(node, FAILED) == [1]

    with_a_node(check)


@pytest.mark.parametrize("fault", [ProcessFault.RESTART, ProcessFault.KILL])
def test_a_restart_does_not_count_as_an_attempt(fault: ProcessFault) -> None:
    def service(_pulse: int) -> int:
        raise KeyError

    app = new_app(retry_delays_ms=[60_000], dead_letter_topic=FAILED.name)
    calling(app, service, is_async=False).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        process = await node.start(app)
        for _ in range(2):
            await process.inject(fault, 1)
            await node.settle()
        assert await values(node, FAILED) == []

    with_a_node(check)


@pytest.mark.parametrize("cause", ["502", "hanging call", "call that can't be cancelled"])
def test_a_skipped_record_is_dead_lettered_and_its_task_continues(cause: str) -> None:
    async def check(node: SimulatedNode) -> None:
        has_ended = asyncio.Event()

        async def service(pulse: int) -> int:
            while pulse < 0 and "cancelled" in cause and not has_ended.is_set():
                with suppress(asyncio.CancelledError):
                    await has_ended.wait()
            return refuse_negative(pulse) if cause == "502" else await hang_for_negative(pulse)

        app = new_app(error_handler=lambda _: "fail", **DEAD_LETTERS)
        app.stream(PULSES).map_values_async(service).to(OUT)
        await prepare(node, [1, 2, -3, 4])
        process = await node.start(app)
        await asyncio.sleep(5)
        target = process.runner.replays
        for offset in (3, 2, 2):  # only the record at 2 waits
            target.skip(FIRST, offset)
        found = await values(node), await values(node, FAILED), waits(process)
        has_ended.set()
        assert found == ([1, 2, 4], [-3], [])

    with_a_node(check)


class RefusedSchema:
    """A serde whose registry refuses the schema of negative numbers."""

    def serialize(self, data: int | None) -> bytes | None:
        return PULSES.value.serialize(data or 0)

    def deserialize(self, data: bytes | None) -> int:
        pulse: int = PULSES.value.deserialize(data)
        if pulse < 0:
            raise RegistryError("The registry refused the request.", error_code=403)
        return pulse


@pytest.mark.parametrize("is_merged", [False, True])
def test_a_record_whose_schema_is_rejected_blocks_until_it_is_skipped(is_merged: bool) -> None:
    app = new_app(**DEAD_LETTERS)
    topics = [Topic(name, key=str, value=RefusedSchema()) for name in (PULSES.name, "others")]
    app.stream(*topics[: 1 + is_merged], timestamp=lambda record: record.value).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, -2, 3])
        await node.create("others")
        await node.send(topics[1], ana=4)
        process = await node.start(app)
        await asyncio.sleep(5)
        assert waits(process) == [(FIRST, 1, "RegistryError")]
        process.runner.replays.skip(FIRST, 1)
        assert await values(node) == [1, 3, 4][: 2 + is_merged]

    with_a_node(check)


def test_a_record_is_reported_as_stalled_while_its_transaction_is_uncommitted() -> None:
    app = new_app(request_timeout_ms=1_000, delivery_timeout_ms=2_000)
    app.stream(PULSES).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [])
        process = await node.start(app)
        routes = process.routes_to("node")
        await send(node, [1])
        while not process.runner.tasks[0].offsets.get(FIRST):
            await asyncio.sleep(0.001)
        node.world.network.cut(routes)
        await asyncio.sleep(10)
        assert [wait[:2] for wait in waits(process)] == [(FIRST, 0)]
        assert not process.runner.health
        node.world.network.restore(routes)
        await asyncio.sleep(20)
        assert await values(node) == [1]
        assert process.runner.health

    with_a_node(check)


def test_a_record_routed_to_a_missing_topic_is_dead_lettered() -> None:
    app = new_app(max_block_ms=2_000, **DEAD_LETTERS)
    app.stream(PULSES).to(lambda _, pulse: OUT if pulse > 0 else Topic("missing", key=str, value=int))

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, -2, 3])
        await node.start(app)
        assert await values(node) == [1, 3]
        assert await values(node, FAILED) == [-2]

    with_a_node(check, {"auto.create.topics.enable": "false"})


@pytest.mark.parametrize("name", ["ward 7/a", "", "__consumer_offsets"])
def test_a_record_routed_to_an_invalid_topic_name_is_dead_lettered(name: str) -> None:
    app = new_app(**DEAD_LETTERS)
    app.stream(PULSES).to(lambda _, pulse: OUT if pulse > 0 else Topic(name, key=str, value=int))

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, -2, 3])
        await node.start(app)
        assert await values(node) == [1, 3]
        assert await values(node, FAILED) == [-2]

    with_a_node(check)


@with_each_guarantee
@pytest.mark.parametrize("is_chosen", [False, True])
def test_a_record_for_a_read_only_topic_is_skipped_only_if_routed_there_dynamically(
    guarantee: str, is_chosen: bool
) -> None:
    archive = Topic("archive", key=str, value=int)
    app = new_app(processing_guarantee=guarantee, **DEAD_LETTERS)
    pulses = app.stream(PULSES)
    pulses.to(lambda _, pulse: OUT if pulse > 0 else archive)
    if not is_chosen:
        pulses.to(archive)
    reading = Acl(
        ResourceType.TOPIC,
        archive.name,
        PatternType.LITERAL,
        "User:*",
        "*",
        Operation.READ,
        PermissionType.ALLOW,
    )

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, -2, 3])
        await node.create(archive.name)
        process = await node.start(app, is_paused=True)  # a start without the permission would be refused
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.create_acls([reading])
        await node.settle()
        process.is_paused = False
        if is_chosen:
            assert set(await values(node)) == {1, 3}
            assert await values(node, FAILED) == [-2]
        else:
            with pytest.raises(ApiError, match="archive"):
                await node.settle()

    with_a_node(
        check, {"authorizer.class.name": STANDARD_AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
    )


def test_a_call_that_panics_stops_the_application_and_reports_the_panic() -> None:
    async def service(_pulse: int) -> int:
        raise PanicException

    app = new_app(retry_delays_ms=[])
    app.stream(PULSES).map_values_async(service).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        with pytest.raises(RuntimeError, match="PanicException"):
            await node.start(app)

    with_a_node(check)


@with_each_kind_of_step
@pytest.mark.parametrize("error", [asyncio.CancelledError, PanicException])
def test_a_record_whose_step_is_cancelled_or_panics_becomes_a_dead_letter(
    error: type[BaseException], is_async: bool
) -> None:
    def service(pulse: int) -> int:
        if pulse < 0:
            raise error
        return pulse

    app = new_app(retry_delays_ms=[], dead_letter_topic=FAILED.name)
    calling(app, service, is_async).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1, -2, 3])
        await node.start(app)
        assert await values(node) == [1, 3]
        assert await values(node, FAILED) == [-2]

    with_a_node(check)


@with_each_kind_of_step
def test_a_record_that_exhausts_its_retries_goes_to_a_new_topic_with_30_day_retention(is_async: bool) -> None:
    calls: list[int] = []

    def service(pulse: int) -> int:
        calls.append(pulse)
        return 6 // pulse

    app = new_app(dead_letter_topic="new-dead-letters", retry_delays_ms=[100, 1_000, 10_000])
    calling(app, service, is_async).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [0, 3])
        await node.start(app)
        await asyncio.sleep(12)
        assert (await values(node), calls.count(0)) == ([2], 4)
        topic = ConfigResource(ConfigResourceType.TOPIC, "new-dead-letters")
        configs = await cluster_of(node.producer).call(describe_configs([topic], names=["retention.ms"]))
        assert [entry.value for entry in configs[topic]] == [str(30 * 86_400_000)]

    with_a_node(check, {"auto.create.topics.enable": "false"})
