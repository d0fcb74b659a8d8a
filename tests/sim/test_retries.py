"""Tests that in Streams and in transactions, a record's retries depend only on its own errors and the
configured delays."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

import pytest

from ottla.client import Consumer, Producer, Topic
from ottla.streams import App
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

PULSES = Topic("pulses", value=int)
OUT = Topic("out", value=int)
FAILED = Topic("failed")
_ERRORS = [ValueError, TypeError, AttributeError, KeyError, ArithmeticError, TimeoutError, RuntimeError]
_PERMANENT = IndexError
_OUTAGE = ConnectionRefusedError
_POLICY: dict[str, Any] = {"permanent_errors": [_PERMANENT], "dead_letter_topic": FAILED.name}
Step = Callable[[int], int]
Start = Callable[[SimulatedNode, Step, list[int]], Awaitable[object]]


async def plain_step(node: SimulatedNode, step: Step, delays_ms: list[int]) -> object:
    app = App("ward", bootstrap_servers=SERVERS, retry_delays_ms=delays_ms, **_POLICY)
    app.stream(PULSES).map_values(step).to(OUT)
    return await node.start(app)


async def asynchronous_step(node: SimulatedNode, step: Step, delays_ms: list[int]) -> object:
    async def call(number: int) -> int:
        return step(number)

    app = App("ward", bootstrap_servers=SERVERS, retry_delays_ms=delays_ms, **_POLICY)
    app.stream(PULSES).map_values_async(call).to(OUT)
    return await node.start(app)


async def transactions(node: SimulatedNode, step: Step, delays_ms: list[int]) -> object:
    consumer = Consumer(PULSES, bootstrap_servers=SERVERS, group_id="ward")
    producer = Producer(bootstrap_servers=SERVERS, transactional_id="ward")
    await asyncio.gather(consumer.start(), producer.start())

    async def handle(record: Any) -> None:
        await producer.enqueue(OUT, step(record.value))

    processing = asyncio.create_task(
        consumer.process_in_transactions(handle, producer, retry_delays_ms=delays_ms, **_POLICY)
    )
    await node.settle()
    return processing


every_engine = pytest.mark.parametrize(
    "start", [plain_step, transactions, pytest.param(asynchronous_step, marks=pytest.mark.slow)]
)
every_seed = pytest.mark.parametrize(
    "seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 6 * EFFORT + 1))]
)


@every_engine
@every_seed
@pytest.mark.parametrize("delays_ms", [[], [100, 100]], ids=str)
def test_retries_never_depend_on_other_records(start: Start, seed: int, delays_ms: list[int]) -> None:
    random = Random(seed)
    classes = [*random.sample(_ERRORS, 3), _PERMANENT, _OUTAGE]
    records = [
        (
            random.choice([b"ana", b"ana", b"bed-%d" % number, None]),
            random.choice(classes),
            random.randint(1, 4),
        )
        for number in range(24)
    ]
    calls = Counter[int]()

    def step(number: int) -> int:
        _, error, failures = records[number]
        calls[number] += 1
        if calls[number] <= failures:
            raise error
        return number

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, OUT.name, FAILED.name)
        _running = await start(node, step, delays_ms)
        results = []
        for number, (key, error, failures) in enumerate(records):
            await node.producer.send(PULSES, number, key=key)
            await asyncio.sleep(6)
            retries = {_PERMANENT: 0, _OUTAGE: failures}.get(error, len(delays_ms))
            assert calls[number] == 1 + min(retries, failures), records[: number + 1]
            if failures <= retries:
                results.append(number)
        assert [number for _, number in await node.read(OUT)] == results
        assert len(await node.read(FAILED)) == len(records) - len(results)

    with_a_node(check, seed=seed)


@every_engine
@every_seed
def test_a_faulty_high_rate_device_does_not_delay_other_keys_when_retries_are_off(
    start: Start, seed: int
) -> None:
    random = Random(seed)
    error = random.choice(_ERRORS)
    ticks = 250
    sent_s: dict[int, float] = {}
    delays_s: dict[int, float] = {}

    def step(number: int) -> int:
        if number < 0:
            raise error
        return number

    async def measure_delays(node: SimulatedNode) -> None:
        async with Consumer(OUT, bootstrap_servers=SERVERS) as consumer:
            async for record in consumer:
                delays_s[record.value] = node.world.loop.time() - sent_s.pop(record.value)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, OUT.name, FAILED.name)
        _running = asyncio.create_task(measure_delays(node)), await start(node, step, [])
        for tick in range(ticks):
            await node.producer.enqueue(PULSES, -1, key=b"faulty")
            for number in range(20 * tick, 20 * tick + random.randrange(20)):  # about 500 records a second
                sent_s[number] = node.world.loop.time()
                await node.producer.enqueue(PULSES, number, key=b"bed-%d" % random.randrange(20))
            await asyncio.sleep(0.02)
        await node.settle()
        assert max(delays_s.values()) < 1
        assert not sent_s
        assert len(await node.read(FAILED)) == ticks

    with_a_node(check, seed=seed)
