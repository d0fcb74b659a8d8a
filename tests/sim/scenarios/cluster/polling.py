"""Helpers for simulated consumers: poll for the next record, and look up a partition's end offset."""

import asyncio

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.settings import LATEST
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.invariants import Invariant, Violation

_TIMEOUT_MS = 500


async def next_record(consumer: Consumer, delivery: DeliveryChecker | None = None) -> RawRecord | None:
    """Return the next record, or None after 0.5 s. Raises Violation for a batch that no fault corrupted."""
    try:
        return next(iter(await consumer.poll(max_records=1, timeout_ms=_TIMEOUT_MS)), None)
    except ApiError as error:
        if error.code is not ErrorCode.CORRUPT_MESSAGE:
            raise
        if delivery is None or not delivery.has_corruption:
            raise Violation(Invariant.DATA_INTEGRITY, f"a consumer got an invalid batch: {error}") from error
        await asyncio.sleep(_TIMEOUT_MS / 1000)
        return None


async def end_offset(consumer: Consumer, partition: TopicPartition) -> int:
    """Return the offset after the last record, whether it is committed or not."""
    while True:
        found = (await find_offsets(cluster_of(consumer), {partition: LATEST})).results.get(partition)
        if found is not None and found.error is ErrorCode.NONE:
            return found.offset
