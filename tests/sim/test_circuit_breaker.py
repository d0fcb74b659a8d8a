"""In Streams and in transactions, a record loses its retries exactly if a model of the breaker says so."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

import pytest

from ottla.client import Consumer, Producer, Topic
from ottla.client.core import circuit_breaker
from ottla.streams import App
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

PULSES = Topic("pulses", value=int)
OUT = Topic("out", value=int)
_DATA_ERRORS = [ValueError, UnicodeError, TypeError, AttributeError, LookupError, KeyError]
_OTHER_ERRORS = [TimeoutError, RuntimeError, RecursionError]
_POLICY: dict[str, Any] = {
    "retry_delays_ms": [100, 100],
    "permanent_errors": [IndexError],
    "dead_letter_topic": "failed",
}
_ATTEMPTS = 3
_INTERVAL_S = 4
_OPEN_RECORDS = 12
"""For how many records a breaker stays open, instead of an hour."""
Step = Callable[[int], int]
Start = Callable[[SimulatedNode, Step], Awaitable[object]]


async def plain_step(node: SimulatedNode, step: Step) -> object:
    app = App("ward", bootstrap_servers=SERVERS, **_POLICY)
    app.stream(PULSES).map_values(step).to(OUT)
    return await node.start(app)


async def asynchronous_step(node: SimulatedNode, step: Step) -> object:
    async def call(number: int) -> int:
        return step(number)

    app = App("ward", bootstrap_servers=SERVERS, **_POLICY)
    app.stream(PULSES).map_values_async(call).to(OUT)
    return await node.start(app)


async def transactions(node: SimulatedNode, step: Step) -> object:
    consumer = Consumer(PULSES, bootstrap_servers=SERVERS, group_id="ward")
    producer = Producer(bootstrap_servers=SERVERS, transactional_id="ward")
    await asyncio.gather(consumer.start(), producer.start())

    async def handle(record: Any) -> None:
        await producer.send(OUT, step(record.value))

    return asyncio.create_task(consumer.process_in_transactions(handle, producer, **_POLICY))


@pytest.mark.parametrize(
    "start", [plain_step, transactions, pytest.param(asynchronous_step, marks=pytest.mark.slow)]
)
@pytest.mark.parametrize(
    "seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 8 * EFFORT + 1))]
)
def test_each_record_has_the_attempts_of_the_model(
    start: Start, seed: int, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(circuit_breaker, "OPEN_S", (_OPEN_RECORDS + 0.5) * _INTERVAL_S)
    random = Random(seed)
    classes = [*random.sample(_DATA_ERRORS, 2), *random.sample(_OTHER_ERRORS, 2), IndexError]
    records = [
        (
            random.choice([b"ana", b"ana", b"bed-%d" % number, None]),
            random.choice(classes),
            random.choice([1, 9]),
        )
        for number in range(40)
    ]
    calls = Counter[int]()

    def step(number: int) -> int:
        _, error, failures = records[number]
        calls[number] += 1
        if calls[number] <= failures:
            raise error
        return number

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, OUT.name, "failed")
        _running = await start(node, step)
        await node.settle()
        openings: list[tuple[int, object]] = []
        results = []
        for number, (key, error, failures) in enumerate(records):
            await node.producer.send(PULSES, number, key=key)
            await asyncio.sleep(_INTERVAL_S)
            breaker = error if error in _DATA_ERRORS else key and (error, key)
            is_open = any(opened == breaker and number - at <= _OPEN_RECORDS for at, opened in openings)
            attempts = 1 if is_open or error is IndexError else _ATTEMPTS
            assert calls[number] == min(attempts, failures + 1), records[: number + 1]
            if failures < attempts:
                results.append(number)
            elif attempts > 1 and breaker:
                openings.append((number, breaker))
        assert [number for _, number in await node.read(OUT)] == results
        assert len(await node.read(Topic("failed"))) == len(records) - len(results)
        assert caplog.text.count("circuit breaker") == len(openings)

    with_a_node(check, seed=seed)
