"""Measures a consumer's throughput."""

import re
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ottla.cli.clients.opening import consumer
from ottla.cli.java.date_format import formatted
from ottla.client import RebalanceListener
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.java.date_format import PatternField
from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.loop.clock import Clock

MIB = 1024 * 1024


class Test(NamedTuple):
    """The parameters for a performance test."""

    topic: str | None
    pattern: "re.Pattern[str] | None"
    records: int
    timeout_ms: int
    interval_ms: int
    detailed: bool
    date_format: list[PatternField | str]
    properties: dict[str, str]


class _RebalanceTimer(RebalanceListener):
    """Measures how long the consumer spends without partitions while its group rebalances."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self._since_ms = clock.mono_ms()
        self.total_ms = self.recent_ms = 0
        self._owned: set[TopicPartition] = set()

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        if not self._owned:
            joining_ms = self.clock.mono_ms() - self._since_ms
            self.total_ms += joining_ms
            self.recent_ms += joining_ms
        self._owned.update(partitions)

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        self._owned.difference_update(partitions)
        if not self._owned:
            self._since_ms = self.clock.mono_ms()


@dataclass(slots=True)
class _Totals:
    """Running totals for the records read so far."""

    at_ms: int
    records: int = 0
    size: int = 0


async def measure(test: Test) -> None:
    clock = Clock()
    rebalances = _RebalanceTimer(clock)
    topics = test.pattern or test.topic or ()
    async with consumer(test.properties, "perf-consumer-client", topics, rebalances) as client:
        start_ms = clock.mono_ms()
        start_wall_ms = clock.now().wall_ms
        read = await _read_all(client, test, rebalances)
        end_ms = clock.mono_ms()
        end_wall_ms = clock.now().wall_ms

        if read.records < test.records:
            sys.stdout.write(
                "WARNING: Exiting before consuming the expected number of records: timeout "
                f"({test.timeout_ms} ms) exceeded. You can use the --timeout option to increase the "
                "timeout.\n"
            )
        if not test.detailed:
            start = formatted(test.date_format, start_wall_ms)
            times = f"{start}, {formatted(test.date_format, end_wall_ms)}"
            sys.stdout.write(f"{times}, {_rates(read, _Totals(0), end_ms - start_ms, rebalances.total_ms)}\n")


async def _read_all(client: Consumer, test: Test, rebalances: _RebalanceTimer) -> _Totals:
    """Read until all records have arrived or the timeout expires."""
    clock = rebalances.clock
    read = _Totals(clock.mono_ms())
    reported = _Totals(read.at_ms)
    while read.records < test.records and (records := await client.poll(timeout_ms=test.timeout_ms)):
        read.at_ms = clock.mono_ms()
        read.records += len(records)
        read.size += sum([size_of(record) for record in records])

        if read.at_ms - reported.at_ms >= test.interval_ms:
            if test.detailed:
                _report(read, reported, rebalances, test.date_format)
            rebalances.recent_ms = 0
            reported = _Totals(read.at_ms, read.records, read.size)
    return read


def _report(
    read: _Totals, before: _Totals, rebalances: _RebalanceTimer, date_format: list[PatternField | str]
) -> None:
    now = formatted(date_format, rebalances.clock.now().wall_ms)
    sys.stdout.write(f"{now}, 0, {_rates(read, before, read.at_ms - before.at_ms, rebalances.recent_ms)}\n")
    sys.stdout.flush()


def _rates(read: _Totals, before: _Totals, elapsed_ms: int, joining_ms: int) -> str:
    """Format the totals and the rates since `before`. Rates are shown with and without rebalance time."""
    mib = (read.size - before.size) / MIB
    records = read.records - before.records
    fetching_ms = elapsed_ms - joining_ms
    return (
        f"{read.size / MIB:.4f}, {format_rate(mib, elapsed_ms)}, {read.records}, "
        f"{format_rate(records, elapsed_ms)}, {joining_ms}, {fetching_ms}, "
        f"{format_rate(mib, fetching_ms)}, {format_rate(records, fetching_ms)}"
    )


def format_rate(amount: float, within_ms: int) -> str:
    """Format `amount` as a rate per second."""
    return f"{amount * 1000 / within_ms:.4f}" if within_ms > 0 else "0.0000"


def size_of(record: RawRecord) -> int:
    """Return the combined size of a record's key and value, in bytes."""
    return len(record.key or b"") + len(record.value or b"")
