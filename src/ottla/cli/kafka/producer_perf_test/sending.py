"""Measures a producer's throughput and latency."""

import asyncio
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ottla.cli.clients.opening import producer
from ottla.cli.java.exceptions import format_stack_trace
from ottla.cli.kafka.producer_perf_test.latencies import Latencies
from ottla.cli.load_tools.throttle import Throttle
from ottla.client import Producer, RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.server.runtime.loop.clock import Clock


class PerfTestOptions(NamedTuple):
    """The parameters for a performance test."""

    topic: str
    records: int
    warmup: int
    rate: float
    interval_ms: int
    payloads: Iterator[bytes]
    keys: Iterator[bytes | None]
    properties: dict[str, str]
    transaction_ms: int | None = None
    """How long each transaction lasts, or None to send without transactions."""


async def measure(test: PerfTestOptions) -> None:
    async with producer(test.properties, "perf-producer-client") as client:
        if test.warmup:
            sys.stdout.write(
                f"Warmup first {test.warmup} records. Steady state results will print after the complete "
                "test summary.\n"
            )
        stats = await _send_all(client, test)
    for latencies in stats:
        latencies.report()


class _Transactions:
    """Runs a series of back-to-back transactions that each last `duration_ms`."""

    def __init__(self, client: Producer, duration_ms: int) -> None:
        self._client = client
        self._duration_ms = duration_ms
        self._began_ms: int | None = None

    def begin(self, now_ms: int) -> None:
        """Begin a transaction, unless one is already open."""
        if self._began_ms is None:
            self._client.begin_transaction()
            self._began_ms = now_ms

    async def commit_if_due(self, now_ms: int) -> None:
        """Commit the open transaction if it has lasted for `duration_ms`."""
        if self._began_ms is not None and now_ms - self._began_ms >= self._duration_ms:
            await self.commit()

    async def commit(self) -> None:
        if self._began_ms is not None:
            await self._client.commit_transaction()
            self._began_ms = None


async def _send_all(client: Producer, test: PerfTestOptions) -> list[Latencies]:
    """Send all the records, and return their latencies.

    The first item covers the whole test. If there is a warm-up, a second item covers the steady state.
    """
    clock = Clock().mono_ms
    throttle = Throttle(test.rate, asyncio.get_running_loop().time)
    stats = [Latencies(test.records, test.interval_ms, clock)]
    transactions = None if test.transaction_ms is None else _Transactions(client, test.transaction_ms)

    for index in range(test.records):
        if test.warmup and index == test.warmup:
            stats[0].silent = True
            stats.append(Latencies(test.records - index, test.interval_ms, clock, steady=True))

        payload = next(test.payloads)
        key = next(test.keys)
        start_ms = clock()
        if transactions is not None:
            transactions.begin(start_ms)

        record_latency = partial(_record_latency, tuple(stats), clock, start_ms, len(payload))
        try:
            await client.enqueue(test.topic, payload, key=key, on_delivery=record_latency)
        except ApiError as error:
            sys.stderr.write(format_stack_trace(error))

        if transactions is not None:
            await transactions.commit_if_due(start_ms)
        await throttle.sent(index + 1)

    if transactions is not None:
        await transactions.commit()
    return stats


def _record_latency(
    stats: Sequence[Latencies],
    clock: Callable[[], int],
    start_ms: int,
    size: int,
    result: RecordMetadata | ApiError,
) -> None:
    if isinstance(result, ApiError):
        sys.stderr.write(format_stack_trace(result))
        return
    for latencies in stats:
        latencies.record(clock() - start_ms, size)
