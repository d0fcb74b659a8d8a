"""Tests that a batch that is slow to read does not block the event loop."""

import asyncio
import sys
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import pairwise
from typing import Any

import pytest

from ottla.client import Admin
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.records import record_scan
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.work import Job
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.protocol.wire.primitives import put_unsigned_varint
from ottla.server.core.log.batches import incoming
from ottla.server.runtime.loop.clock import Clock
from ottla.sim.checkers.whole_node import partitions_of
from tests.server.requests.node_in_process import Client, a_node
from tests.server.requests.test_checked_records import (
    DAY_MS,
    NOW_MS,
    a_batch,
    a_record,
    looked_up,
    produce_frame,
    produced,
)
from tests.support.interpreted import interpreted, needs_compiled
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

WAIT_MAX_S = 0.5
SIZES = pytest.mark.parametrize("headers", [1_500_000, pytest.param(5_000_000, marks=pytest.mark.slow)])


def with_headers(count: int, codec: Codec = Codec.ZSTD) -> bytes:
    """Return a batch whose only record is a tombstone with `count` empty headers."""
    body, record = bytearray(b"\0\0\0\x02k\x01"), bytearray()
    put_unsigned_varint(body, 2 * count)
    body += bytes(2 * count)
    put_unsigned_varint(record, 2 * len(body))
    return a_batch(bytes(record + body), 1, codec)


@asynccontextmanager
async def a_free_event_loop() -> AsyncIterator[None]:
    """Check that no iteration of the event loop takes more than `WAIT_MAX_S` of its thread's CPU time."""
    times_s = [time.thread_time()]

    async def watch() -> None:
        while True:
            await asyncio.sleep(0.01)
            times_s.append(time.thread_time())

    watching = asyncio.create_task(watch())
    try:
        yield
    finally:
        watching.cancel()
    times_s.append(time.thread_time())
    assert max(later - earlier for earlier, later in pairwise(times_s)) < WAIT_MAX_S


async def first_acquired_offset(client: Client, topic_id: bytes) -> int:
    """Join the share group "g", and fetch until the member acquires records. They are not decoded."""
    heartbeat = ShareGroupHeartbeatRequest(group_id="g", member_id="m", subscribed_topic_names=["t"])
    topics = [FetchTopic(topic_id=topic_id, partitions=[FetchPartition()])]
    fetch = ShareFetchRequest(group_id="g", member_id="m", max_wait_ms=60_000, min_bytes=1, topics=topics)
    fetch.max_records = fetch.batch_size = 10

    async def is_assigned() -> bool:
        await client.ask("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
        joined = await client.ask("share_group_heartbeat", 1, heartbeat)
        heartbeat.member_epoch = joined.member_epoch
        return bool(joined.assignment and joined.assignment.topic_partitions)

    await wait_until_async(is_assigned)
    response = await client.ask("share_fetch", 1, fetch)
    return int(response.responses[0].partitions[0].acquired_records[0].first_offset)


@pytest.mark.interpreted
@SIZES
def test_millions_of_headers_are_validated_searched_and_compacted_without_blocking(
    headers: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(incoming, "RecordScan", interpreted(record_scan.__name__).RecordScan)  # the slow form
    batch = with_headers(headers)

    async def live() -> None:
        async with a_node(log_cleaner_backoff_ms="10") as node, node.connection() as client:
            await node.create_topic("t", configs={"cleanup.policy": "compact"})
            (partition,) = partitions_of(node.node)
            async with a_free_event_loop():
                await produced(client, a_batch(a_record(0, ms=-1), 1))
                assert [result.base_offset for result in await produced(client, batch)] == [1]
                assert (await looked_up(client, NOW_MS)).offset == 1
                assert (await looked_up(client, -3)).offset == 1
                original = partition.log.segments.active
                partition.log.roll(Clock().now())
                await wait_until_async(lambda: original not in partition.log.segments, interval_s=0.01)

    asyncio.run(live())


@needs_compiled
def test_a_worker_that_validates_a_batch_lets_go_of_the_gil(monkeypatch: pytest.MonkeyPatch) -> None:
    """A worker can only give up the GIL in the interpreter, and compiled code can loop without entering it.

    The event loop uses no CPU time while it waits for the GIL, so `a_free_event_loop` can't notice that.
    """
    longest_shares: list[float] = []
    run = Job.run

    def run_and_measure(job: Job[Any]) -> None:
        entries_s = [time.thread_time()]
        sys.setprofile(lambda *_: entries_s.append(time.thread_time()))
        run(job)
        sys.setprofile(None)
        longest_s = max(later - earlier for earlier, later in pairwise(entries_s))
        longest_shares.append(longest_s / (entries_s[-1] - entries_s[0]))

    async def live() -> None:
        async with a_node() as node, node.connection() as client:
            await node.create_topic("t", configs={"max.message.bytes": "30000000"})
            await produced(client, with_headers(10_000_000, Codec.NONE))

    monkeypatch.setattr(Job, "run", run_and_measure)
    asyncio.run(live())
    (longest_share,) = longest_shares
    assert longest_share < 0.5


def test_a_by_duration_share_offset_reset_does_not_block_the_event_loop() -> None:
    old_count = 300_000
    content = b"".join(map(a_record, range(old_count))) + a_record(old_count, ms=DAY_MS)
    batch = a_batch(content, old_count + 1, Codec.ZSTD, base_timestamp=NOW_MS - DAY_MS)
    group = ConfigResource(ConfigResourceType.GROUP, "g")

    async def live() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("t", configs={"max.message.bytes": "10000000"})
            await produced(client, batch)
            async with Admin(bootstrap_servers=node.address) as admin:
                await admin.alter_configs(group, {"share.auto.offset.reset": "by_duration:PT12H"}, [])
            async with a_free_event_loop(), node.connection() as member:
                assert await first_acquired_offset(member, topic_id) == old_count

    asyncio.run(live())


def test_no_batch_overtakes_one_being_validated_by_a_worker() -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as client:
            await node.create_topic("t")
            small, long = a_batch(a_record(0), 1), with_headers(50_000)
            results = await produced(client, small, long, small, long, long, small)
            assert [result.base_offset for result in results] == list(range(6))

    asyncio.run(live())


def test_a_worker_also_rejects_invalid_records() -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as client:
            await node.create_topic("t")
            (result,) = await produced(client, a_batch(a_record(0), 100_000, Codec.ZSTD))
            assert result.error_code == ErrorCode.INVALID_RECORD

    asyncio.run(live())


def test_a_slow_batch_is_stored_even_if_its_producer_disconnects_before_the_response() -> None:
    async def live() -> None:
        async with a_node() as node:
            await node.create_topic("t")
            (partition,) = partitions_of(node.node)
            async with node.connection() as client:
                client.send(produce_frame(with_headers(50_000), acks=0))
            await wait_until_async(lambda: partition.log.log_end_offset == 1, interval_s=0.01)

    asyncio.run(live())


def test_batches_queued_for_a_worker_are_stored_even_if_their_producers_disconnect() -> None:
    frame = produce_frame(with_headers(50_000), acks=0)

    async def live() -> None:
        async with a_node() as node:
            await node.create_topic("t")
            (partition,) = partitions_of(node.node)
            async with AsyncExitStack() as stack:
                for client in [await stack.enter_async_context(node.connection()) for _ in range(24)]:
                    client.send(frame)
            await wait_until_async(lambda: partition.log.log_end_offset == 24, interval_s=0.01)

    asyncio.run(live())
