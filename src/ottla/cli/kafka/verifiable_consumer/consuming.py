"""Consumes a topic as a group member, printing each record, commit and assignment as an event."""

import asyncio
from collections.abc import Sequence
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

from ottla.cli.clients.log_line import log
from ottla.cli.clients.opening import consumer
from ottla.cli.java.exceptions import message_of
from ottla.cli.load_tools.verifiable_clients import emit, named, stop_event, text, wait_unless_stopped
from ottla.client import RebalanceListener
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion


class ConsumerParameters(NamedTuple):
    """The consumer's parameters. A negative `records` means that there is no limit."""

    topic: str
    records: int
    commits: bool
    """Whether to commit explicitly after each poll, instead of relying on auto-commit."""
    verbose: bool
    close_timeout_s: float


class _Partitions(RebalanceListener):
    """Prints an event whenever the assignment changes."""

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        emit("partitions_assigned", partitions=named(partitions))

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        emit("partitions_revoked", partitions=named(partitions))

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        await self.on_partitions_revoked(partitions)


async def consume(task: ConsumerParameters, properties: dict[str, str]) -> None:
    """Consume until the record limit is reached or the process receives a stop signal.

    Raises JavaException if the consumer can't be created.
    """
    partitions = _Partitions()
    stop = stop_event()
    async with consumer(
        properties, "consumer-1", task.topic, partitions, close_timeout_s=task.close_timeout_s
    ) as client:
        emit("startup_complete")
        try:
            await _read(client, task, stop)
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            text = "Error during processing, terminating consumer process: "
            log("ERROR", text, "org.apache.kafka.tools.VerifiableConsumer", error)
        if stop.is_set():
            emit("shutdown_requested")

    emit("shutdown_complete")
    if not stop.is_set():
        emit("shutdown_requested")


async def _read(client: Consumer, task: ConsumerParameters, stop: asyncio.Event) -> None:
    remaining = task.records
    while remaining and not stop.is_set():
        polled = await wait_unless_stopped(client.poll(), stop)
        if polled:
            remaining -= await _print_and_commit(client, task, polled, remaining)


async def _print_and_commit(
    client: Consumer, task: ConsumerParameters, polled: list[RawRecord], remaining: int
) -> int:
    """Print and commit up to `remaining` records (all of them if it is negative), and return the count."""
    wanted = polled if remaining < 0 else polled[:remaining]

    summaries = []
    offsets = {}
    for names, group in groupby(wanted, attrgetter("topic", "partition")):
        partition = TopicPartition(*names)
        records = list(group)
        first = records[0].offset
        last = records[-1].offset
        place = {"topic": partition.topic, "partition": partition.partition}
        summaries.append({**place, "count": len(records), "minOffset": first, "maxOffset": last})
        offsets[partition] = last + 1
        if task.verbose:
            for record in records:
                emit(
                    "record_data",
                    key=text(record.key),
                    value=text(record.value),
                    **place,
                    offset=record.offset,
                )

    emit("records_consumed", count=len(polled), partitions=summaries)
    if task.commits:
        await _commit(client, offsets)
    return len(wanted)


async def _commit(client: Consumer, offsets: dict[TopicPartition, int]) -> None:
    shown = [
        {**place, "offset": offset} for place, offset in zip(named(offsets), offsets.values(), strict=True)
    ]
    try:
        await client.commit(offsets)
    except (ApiError, CallTimedOut) as error:
        emit("offsets_committed", offsets=shown, error=message_of(error), success=False)
    else:
        emit("offsets_committed", offsets=shown, success=True)
