"""Tests that held-back results and timers follow the same failure policy as input records."""

import asyncio
from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from itertools import count
from typing import Any, Literal

import pytest

from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.overview import reader_requests
from ottla.overview.readers import Readers
from ottla.protocol.ids import TopicPartition
from ottla.streams import App, Context, StateStore, Stream, TimeWindows, Topic
from tests.streams.runtime.test_outages import DEAD_LETTERS, FAILED, OUT, PULSES
from tests.streams.runtime.test_partial_failures import (
    HttpError,
    calling,
    hang_for_negative,
    new_app,
    prepare,
    refuse_negative,
    send,
    values,
    waits,
    with_each_kind_of_step,
)
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration
SECOND = timedelta(seconds=1)
HELD = StateStore("held", key=str, value=int)
LAST = 99
"""The pulse that releases the others."""
Build = Callable[[App], Stream[str, int]]


class RateLimit:
    """A service that accepts ten calls a second."""

    def __init__(self, respond: Callable[[int], int] = int) -> None:
        self._respond = respond
        self._by_second = Counter[int]()
        self.accepted = Counter[int]()

    def call(self, pulse: int) -> int:
        second = int(asyncio.get_running_loop().time())
        self._by_second[second] += 1
        if self._by_second[second] > 10:
            raise HttpError(429)
        self.accepted[pulse] += 1
        return self._respond(pulse)


def closed(app: App) -> Stream[str, int]:
    windows = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(TimeWindows(SECOND, grace=timedelta(0)), emit="close", late="drop")
    )
    return windows.sum("sums").to_stream().map(lambda window, sum_: (window.key, sum_), key=str, value=int)


def suppressed(app: App) -> Stream[str, int]:
    return app.stream(PULSES).to_table("latest").suppress("slow", time_limit=SECOND).to_stream()


def unmatched(app: App) -> Stream[str, int]:
    pulses = app.stream(PULSES)
    nothing = pulses.filter(lambda _: False)
    return pulses.left_join(
        nothing, lambda left, _: left, within=SECOND, name="both", grace=timedelta(0), late="drop"
    )


def cached(app: App) -> Stream[str, int]:
    return app.stream(PULSES).group_by_key().sum("sums").to_stream()


def timed(app: App, clock: Literal["wall", "stream"] = "wall") -> Stream[str, int]:
    class Hold:
        def __init__(self, context: Context[str, int]) -> None:
            self.context = context
            self.held = context.store(HELD)
            context.every(10 * SECOND if clock == "wall" else SECOND, self.release, clock=clock)

        def process(self, key: str, pulse: int) -> None:
            self.held[key] = pulse

        def release(self) -> None:
            for key, pulse in list(self.held.items()):
                self.context.forward(key, pulse)
                del self.held[key]

    return app.stream(PULSES).process(Hold, HELD)


async def release(node: SimulatedNode, pulses: range | list[int]) -> None:
    await prepare(node, pulses)
    await asyncio.sleep(3)
    await send(node, [LAST])


async def dead_letters(node: SimulatedNode) -> list[int]:
    return [pulse for _, pulse in await node.read(Topic(FAILED.name, key=bytes, value=int))]


async def results(node: SimulatedNode) -> list[int]:
    return sorted(pulse for pulse in await values(node) if pulse != LAST)


@with_each_kind_of_step
@pytest.mark.parametrize(
    ("build", "settings"),
    [
        (closed, {}),
        (closed, DEAD_LETTERS),
        (suppressed, DEAD_LETTERS),
        (unmatched, DEAD_LETTERS),
        (cached, {"statestore_cache_max_bytes": 1_000_000, **DEAD_LETTERS}),
        (timed, DEAD_LETTERS),
        (partial(timed, clock="stream"), {}),
    ],
)
def test_results_released_together_all_complete_despite_a_rate_limit(
    build: Build, settings: Any, is_async: bool
) -> None:
    service = RateLimit()
    app = new_app(**settings)
    calling(app, service.call, is_async, build(app)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, range(50))
        process = await node.start(app)
        await asyncio.sleep(22)
        assert await results(node) == list(range(50))
        assert max(service.accepted.values()) <= 3
        assert process.runner.health

    with_a_node(check)


def test_calls_for_a_split_record_all_complete_despite_a_rate_limit() -> None:
    service = RateLimit()
    app = new_app()
    calling(app, service.call, True, app.stream(PULSES).flat_map_values(lambda _: [1, 2] * 20)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        await node.start(app)
        await asyncio.sleep(20)
        assert await values(node) == [1, 2] * 20
        assert 40 <= service.accepted.total() <= 50

    with_a_node(check)


def test_a_failed_call_is_retried_in_place_without_rerunning_earlier_steps() -> None:
    service = RateLimit()
    splits = Counter[int]()

    def split(pulse: int) -> list[Callable[[], int]]:
        splits[pulse] += 1
        return [lambda number=number: number for number in range(40)]  # type: ignore[misc]

    async def call(part: Callable[[], int]) -> int:
        return service.call(part())

    app = new_app()
    app.stream(PULSES).flat_map_values(split).map_values_async(call).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [1])
        await node.start(app)
        await asyncio.sleep(20)
        assert await values(node) == list(range(40))
        assert (splits[1], max(service.accepted.values())) == (1, 1)

    with_a_node(check)


def test_moving_a_task_during_a_pending_call_discards_the_uncommitted_state_change() -> None:
    outage = [ConnectionRefusedError]

    def service(count: int) -> int:
        if outage:
            raise outage[0]
        return count

    app = new_app()
    calling(app, service, True, app.stream(PULSES).group_by_key().count("counts").to_stream()).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [7], [8])
        await node.start(app)
        second = await node.start(app)
        await asyncio.sleep(10)
        await second.stop()
        outage.clear()
        await asyncio.sleep(10)
        assert await values(node) == [1, 1]

    with_a_node(check, {"group.streams.num.standby.replicas": "1"})


@with_each_kind_of_step
def test_invalid_results_do_not_repeatedly_exhaust_a_rate_limit(is_async: bool) -> None:
    service = RateLimit(range(20).index)
    app = new_app(permanent_errors=[ValueError], **DEAD_LETTERS)
    calling(app, service.call, is_async, closed(app)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, range(-20, 20))
        await node.start(app)
        await asyncio.sleep(20)
        assert await results(node) == list(range(20))
        assert sorted(await dead_letters(node)) == list(range(-20, 0))

    with_a_node(check)


@with_each_kind_of_step
def test_attempts_are_counted_separately_for_each_held_back_result(is_async: bool) -> None:
    calls = Counter[int]()

    def service(pulse: int) -> int:
        calls[pulse] += 1
        if pulse < 0 or calls[pulse] < 3:
            raise KeyError
        return pulse

    app = new_app(retry_delays_ms=[100, 100], dead_letter_topic=FAILED.name)
    calling(app, service, is_async, closed(app)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, [1, -2, 3])
        await node.start(app)
        await asyncio.sleep(5)
        assert await results(node) == [1, 3]
        assert await dead_letters(node) == [-2]

    with_a_node(check)


def test_a_retry_repeats_a_call_whose_response_was_rejected_by_a_later_step() -> None:
    responses = [3, 0, 0]
    app = new_app(retry_delays_ms=[100, 100])
    calling(app, lambda _: responses.pop(), True, closed(app)).map_values(lambda number: 6 // number).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, [1])
        await node.start(app)
        assert await values(node) == [2]

    with_a_node(check)


def test_arguments_that_change_between_attempts_do_not_shorten_the_backoff() -> None:
    numbers = count()

    class Number:
        def __init__(self, context: Context[str, int]) -> None:
            self.context = context

        def process(self, key: str, pulse: int) -> None:
            self.context.forward("number", next(numbers))
            self.context.forward(key, pulse)

    app = new_app()
    calling(app, refuse_negative, False, app.stream(PULSES).process(Number)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await prepare(node, [-1])
        await node.start(app)
        await asyncio.sleep(60)
        assert 10 < next(numbers) < 30

    with_a_node(check)


def test_a_result_is_recomputed_if_a_joined_table_changed_since_the_last_attempt() -> None:
    beds = Topic("beds", key=str, value=int)
    refused = {25}

    def service(number: int) -> int:
        if number in refused:
            raise HttpError(502)
        return number

    app = new_app()
    slow = app.stream(PULSES).to_table("latest").suppress("slow", time_limit=SECOND)
    joined = slow.join(app.table(beds), lambda pulse, bed: 10 * pulse + bed, value=int)
    joined.to_stream().map_values(service).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(beds.name, PULSES.name, OUT.name)
        for pulse in (1, 2):
            await node.producer.send(beds, 5, key=str(pulse), timestamp_ms=1_000)
            await node.producer.send(PULSES, pulse, key=str(pulse), timestamp_ms=2_000)
        await node.producer.send(PULSES, LAST, key="last", timestamp_ms=9_000)
        await node.start(app)
        await asyncio.sleep(5)
        await node.producer.send(beds, 7, key="1", timestamp_ms=8_000)
        await asyncio.sleep(10)
        refused.clear()
        await asyncio.sleep(10)
        assert dict(await node.read(OUT)) == {"1": 17, "2": 25}

    with_a_node(check)


@pytest.mark.parametrize("cause", ["502 in a plain step", "502", "hanging call"])
def test_an_operator_can_skip_one_held_back_result(cause: str) -> None:
    app = new_app(**DEAD_LETTERS)
    if cause == "hanging call":
        closed(app).map_values_async(hang_for_negative).to(OUT)
    else:
        calling(app, refuse_negative, cause == "502", closed(app)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, [1, -2, 3])
        process = await node.start(app)
        await asyncio.sleep(10)
        assert process.runner.health.status == "stalled"
        async with Admin(bootstrap_servers=SERVERS) as admin:
            readers = Readers(cluster_of(admin))
            report = await reader_requests.plan_skip(readers, "streams:ward", TopicPartition("sums", 0), -1)
            assert (await reader_requests.skip(readers, report, timeout_s=30)).letter is not None
        assert await results(node) == [1, 3]
        assert await dead_letters(node) == [-2]
        assert process.runner.health

    with_a_node(check)


@pytest.mark.parametrize("cause", ["502 in a plain step", "502", "hanging call"])
def test_a_skip_discards_only_one_of_several_results_released_together(cause: str) -> None:
    app = new_app(**DEAD_LETTERS)
    if cause == "hanging call":
        closed(app).map_values_async(hang_for_negative).to(OUT)
    else:
        calling(app, refuse_negative, cause == "502", closed(app)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, [1, -2, -3])
        await node.start(app)
        await asyncio.sleep(10)
        async with Admin(bootstrap_servers=SERVERS) as admin:
            readers = Readers(cluster_of(admin))
            for expected in ([], [-2, -3]):
                report = await reader_requests.plan_skip(
                    readers, "streams:ward", TopicPartition("sums", 0), -1
                )
                await reader_requests.skip(readers, report, timeout_s=15)
                assert await dead_letters(node) == expected
        assert await results(node) == [1]

    with_a_node(check)


@with_each_kind_of_step
@pytest.mark.parametrize(("build", "step"), [(closed, "sums"), (timed, "held")])
def test_a_result_that_hits_an_outage_stalls_its_task_until_the_outage_ends(
    build: Build, step: str, is_async: bool
) -> None:
    outage = [ConnectionRefusedError]

    def service(pulse: int) -> int:
        if outage:
            raise outage[0]
        return pulse

    app = new_app(**DEAD_LETTERS)
    calling(app, service, is_async, build(app)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await release(node, [1])
        process = await node.start(app)
        await asyncio.sleep(20)
        assert waits(process) == [(TopicPartition(step, 0), -1, "ConnectionRefusedError")]
        assert process.runner.health.status == "stalled"
        outage.clear()
        await asyncio.sleep(5)
        assert await results(node) == [1]
        assert process.runner.health

    with_a_node(check)
