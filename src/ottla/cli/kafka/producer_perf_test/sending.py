"""Measures the throughput and latency of a producer."""

import asyncio
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ottla.cli.java.exceptions import stack_trace
from ottla.cli.kafka.producer_perf_test.latencies import Latencies
from ottla.cli.shared.clients import producer
from ottla.cli.shared.throttle import Throttle
from ottla.client import Producer, RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.server.runtime.loop.clock import Clock


class PerfTestOptions(NamedTuple):
    """Parameters of the test."""

    topic: str
    records: int
    warmup: int
    rate: float
    interval_ms: int
    payloads: Iterator[bytes]
    keys: Iterator[bytes | None]
    properties: dict[str, str]
    transaction_ms: int | None = None
    """Duration of each transaction. None to send without transactions."""


async def measure(test: PerfTestOptions) -> None:
    async with producer(test.properties, "perf-producer-client") as client:
        if test.warmup:
            sys.stdout.write(
                f"Warmup first {test.warmup} records. Steady state results will print after the complete "
                "test summary.\n"
            )
        found = await _send_all(client, test)
    for latencies in found:
        latencies.report()


class _Transactions:
    """Consecutive transactions that each last `duration_ms`."""

    def __init__(self, client: Producer, duration_ms: int) -> None:
        self._client = client
        self._duration_ms = duration_ms
        self._began_ms: int | None = None

    def begin(self, now_ms: int) -> None:
        """Begin a transaction if none is open."""
        if self._began_ms is None:
            self._client.begin_transaction()
            self._began_ms = now_ms

    async def commit_at(self, now_ms: int) -> None:
        """Commit if the transaction is old enough."""
        if self._began_ms is not None and now_ms - self._began_ms >= self._duration_ms:
            await self.commit()

    async def commit(self) -> None:
        if self._began_ms is not None:
            await self._client.commit_transaction()
            self._began_ms = None


async def _send_all(client: Producer, test: PerfTestOptions) -> list[Latencies]:
    """Send all records. Return the overall latencies, and the latencies after any warm-up."""
    clock = Clock().mono_ms
    throttle = Throttle(test.rate, asyncio.get_running_loop().time)
    found = [Latencies(test.records, test.interval_ms, clock)]
    transactions = None if test.transaction_ms is None else _Transactions(client, test.transaction_ms)
    for index in range(test.records):
        if test.warmup and index == test.warmup:
            found[0].silent = True
            found.append(Latencies(test.records - index, test.interval_ms, clock, steady=True))
        payload = next(test.payloads)
        key = next(test.keys)
        began = clock()
        if transactions is not None:
            transactions.begin(began)
        record_latency = partial(_record_latency, tuple(found), clock, began, len(payload))
        try:
            await client.enqueue(test.topic, payload, key=key, on_delivery=record_latency)
        except ApiError as error:
            sys.stderr.write(stack_trace(error))
        if transactions is not None:
            await transactions.commit_at(began)
        await throttle.sent(index + 1)
    if transactions is not None:
        await transactions.commit()
    return found


def _record_latency(
    found: Sequence[Latencies],
    clock: Callable[[], int],
    began: int,
    size: int,
    result: RecordMetadata | ApiError,
) -> None:
    if isinstance(result, ApiError):
        sys.stderr.write(stack_trace(result))
        return
    for latencies in found:
        latencies.record(clock() - began, size)
