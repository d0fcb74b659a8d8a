"""Measures the throughput of the consumers in a share group."""

import asyncio
import sys
from contextlib import AsyncExitStack
from dataclasses import dataclass
from typing import Final, NamedTuple

from ottla.cli.clients.opening import share_consumer
from ottla.cli.java.date_format import formatted
from ottla.cli.kafka.consumer_perf_test.reading import MIB, format_rate, size_of
from ottla.client.share_consumer import ShareConsumer
from ottla.java.date_format import PatternField
from ottla.server.runtime.loop.clock import Clock

_POLL_MS: Final = 100
Client = ShareConsumer[bytes | None, bytes | None]


class Test(NamedTuple):
    """The parameters for a performance test."""

    topic: str
    records: int
    timeout_ms: int
    interval_ms: int
    consumers: int
    detailed: bool
    """Whether to report each consumer's progress at the end of every interval."""
    per_consumer: bool
    """Whether to report each consumer's totals."""
    date_format: list[PatternField | str]
    properties: dict[str, str]


@dataclass(slots=True)
class _Totals:
    """Running totals for the records read by one consumer, or by the whole group."""

    records: int = 0
    size: int = 0


async def measure(test: Test) -> None:
    clock = Clock()
    total = _Totals()
    async with AsyncExitStack() as stack:
        ids = _client_ids(test)
        clients = [
            await stack.enter_async_context(
                share_consumer(test.properties | {"client.id": id_}, id_, test.topic)
            )
            for id_ in ids
        ]

        began = clock.now().wall_ms
        work = [_read(client, number, test, total, clock) for number, client in enumerate(clients, 1)]
        consumer_totals = await asyncio.gather(*work)
        ended = clock.now().wall_ms

        if test.per_consumer:
            for number, (id_, read) in enumerate(zip(ids, consumer_totals, strict=True), 1):
                sys.stdout.write(
                    f"Share consumer {number} having client id {id_} consumption metrics- "
                    f"{_rates(test, read, _Totals(), began, ended)}\n"
                )
        if total.records < test.records:
            sys.stdout.write(
                "WARNING: Exiting before consuming the expected number of records: timeout "
                f"({test.timeout_ms} ms) exceeded. You can use the --timeout option to increase the "
                "timeout.\n"
            )

        for client in clients:
            await client.commit()
        sys.stdout.write(f"{_rates(test, total, _Totals(), began, ended)}\n")


def _client_ids(test: Test) -> list[str]:
    id_ = test.properties.get("client.id", "perf-share-consumer-client")
    return [id_] if test.consumers == 1 else [f"{id_}-{number + 1}" for number in range(test.consumers)]


async def _read(client: Client, number: int, test: Test, total: _Totals, clock: Clock) -> _Totals:
    """Read until the group has read enough records, or this consumer times out."""
    read = _Totals()
    reported = _Totals()
    reported_ms = arrived_ms = clock.mono_ms()
    while total.records < test.records and clock.mono_ms() - arrived_ms <= test.timeout_ms:
        records = await client.poll(timeout_ms=_POLL_MS)
        if not records:
            continue

        arrived_ms = clock.mono_ms()
        size = sum([size_of(record) for record in records])
        for totals in (read, total):
            totals.records += len(records)
            totals.size += size

        if arrived_ms - reported_ms >= test.interval_ms:
            if test.detailed:
                now = clock.now().wall_ms
                rates = _rates(test, read, reported, now - (arrived_ms - reported_ms), now)
                sys.stdout.write(f"{rates} for share consumer {number}\n")
                sys.stdout.flush()
            reported_ms = arrived_ms
            reported = _Totals(read.records, read.size)
    return read


def _rates(test: Test, read: _Totals, before: _Totals, began: int, ended: int) -> str:
    """Format the totals, and the rates since `before`. `began` and `ended` are Unix times in ms."""
    elapsed_ms = ended - began
    return (
        f"{formatted(test.date_format, began)}, {formatted(test.date_format, ended)}, "
        f"{read.size / MIB:.4f}, {format_rate((read.size - before.size) / MIB, elapsed_ms)}, "
        f"{format_rate(read.records - before.records, elapsed_ms)}, {read.records}, {elapsed_ms}"
    )
