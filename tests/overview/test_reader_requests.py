"""Tests for operator requests to skip a blocking record or to resend records, in simulated time."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, ShareConsumer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.dead_letters.reader_entries import RESEND_WINDOW, ResendReceipt, SkipRequest, WaitReport
from ottla.overview.dead_letters import DeadLetterTopics
from ottla.overview.findings import NotFound
from ottla.overview.reader_requests import (
    OffsetSelection,
    TimeSelection,
    cancel_requests,
    execute_resend,
    plan_resend,
    plan_skip,
    skip,
)
from ottla.overview.readers import Readers, ResendStatus
from ottla.protocol.ids import TopicPartition
from ottla.sim.world import SimWorld
from tests.client.consuming.shares.test_share_consumer import prepare
from tests.client.dead_letters.test_replays_in_time import NODE, SERVERS
from tests.sim.scenarios.single_node import single_node

pytestmark = pytest.mark.integration

PARTITION = TopicPartition("t", 0)
KINDS = ["group", "transactions", "share-group"]


class Scene:
    """A reader of the topic `t`, and its operator. The timestamp of a record is 1,000 times its offset."""

    def __init__(self, admin: Admin, kind: str) -> None:
        self.admin = admin
        self.kind = kind
        self.name = "share-group:t" if kind == "share-group" else "group:t"
        self.readers = Readers(cluster_of(admin))
        self.handled: list[int] = []
        self.errors: dict[int, type[Exception]] = {}
        """What the handler raises, by offset."""
        self._serving: asyncio.Task[None] | None = None

    async def start(self) -> None:
        self._serving = asyncio.create_task(self._serve())
        await asyncio.sleep(12)

    async def stop(self) -> None:
        if self._serving is not None and self._serving.cancel():
            with suppress(asyncio.CancelledError):
                await self._serving

    async def _serve(self) -> None:
        async def handle(record: ConsumerRecord[Any, Any]) -> None:
            if record.offset in self.errors:
                raise self.errors[record.offset]
            self.handled.append(record.offset)

        options: dict[str, Any] = {"retry_delays_ms": (), "dead_letter_topic": "failed"}
        shared: dict[str, Any] = {"bootstrap_servers": SERVERS, "group_id": "t", "stall_timeout_ms": 2_000}
        if self.kind == "share-group":
            async with ShareConsumer("t", **shared) as worker:
                return await worker.process(handle, **options)
        async with Consumer("t", auto_offset_reset="earliest", **shared) as consumer:
            if self.kind == "group":
                return await consumer.process(handle, **options)
            async with Producer(bootstrap_servers=SERVERS, transactional_id="t") as producer:
                return await consumer.process_in_transactions(handle, producer, **options)

    async def waits(self) -> list[tuple[int, str]]:
        await self.readers.refresh()
        return [(report.record.offset, report.record.error_class) for report in self.readers.waits()]

    async def send(self, first: int, last: int, timeout_s: float = 30) -> ResendStatus:
        plan = await plan_resend(self.readers, self.name, "t", [OffsetSelection(0, first, last)])
        (status,) = await execute_resend(self.readers, plan, timeout_s)
        return status

    async def open_letters(self) -> int:
        summary = await DeadLetterTopics(self.readers.cluster).summary()
        return summary.counts.get("failed", {}).get(self.name, 0)


def play(script: Callable[[Scene], Awaitable[None]], kind: str = "group", count: int = 3) -> None:
    async def work() -> None:
        await machine.start()
        async with asyncio.timeout(900), Admin(bootstrap_servers=SERVERS) as admin:
            await admin.create_topic("t")
            await prepare(SERVERS, "t")
            async with Producer(bootstrap_servers=SERVERS) as producer:
                for offset in range(count):
                    await producer.enqueue("t", b"x", key=b"k", timestamp_ms=offset * 1_000)
            scene = Scene(admin, kind)
            await script(scene)
            await scene.stop()

    world = SimWorld(1)
    machine = single_node(world, NODE | {"log.retention.ms": "-1"})
    world.run(work())


@pytest.mark.parametrize("kind", KINDS)
def test_a_skipped_record_becomes_a_dead_letter_and_the_reader_continues(kind: str) -> None:
    async def script(scene: Scene) -> None:
        scene.errors[1] = ConnectionError
        await scene.start()
        assert await scene.waits() == [(1, "ConnectionError")]
        skipped = await skip(scene.readers, await plan_skip(scene.readers, scene.name, PARTITION, 1), 10)
        await asyncio.sleep(12)
        assert (skipped.letter, set(scene.handled), await scene.waits()) == ((0, 0), {0, 2}, [])

    play(script, kind)


def test_a_wait_report_expires_only_after_its_reader_stops() -> None:
    async def script(scene: Scene) -> None:
        scene.errors[0] = ConnectionError
        await scene.start()
        await asyncio.sleep(70)
        assert await scene.waits()
        await scene.stop()
        await asyncio.sleep(61)
        assert not await scene.waits()

    play(script)


@pytest.mark.parametrize("kind", KINDS)
def test_a_skip_request_survives_a_restart_and_ends_when_its_record_is_committed(kind: str) -> None:
    async def script(scene: Scene) -> None:
        scene.errors[0] = ConnectionError
        await scene.start()
        await scene.stop()
        request = await plan_skip(scene.readers, scene.name, PARTITION, 0)
        assert (await skip(scene.readers, request, 1)).letter is None
        scene.errors.clear()
        await scene.start()
        assert (sorted(scene.handled), await scene.open_letters()) == ([1, 2], 1)
        await asyncio.sleep(70)
        await scene.readers.refresh()
        entries = scene.readers.state_topic_of(scene.name).entries
        assert not entries.of(WaitReport) | entries.of(SkipRequest)

    play(script, kind)


def test_skipping_a_record_reports_if_it_was_already_processed() -> None:
    async def script(scene: Scene) -> None:
        scene.errors[0] = ConnectionError
        await scene.start()
        request = await plan_skip(scene.readers, scene.name, PARTITION, 0)
        scene.errors.clear()
        await asyncio.sleep(6)
        skipped = await skip(scene.readers, request, 30)
        assert (skipped.letter, await scene.open_letters()) == (None, 0)
        assert "had already processed the message" in str(skipped.text)

    play(script)


@pytest.mark.parametrize("kind", KINDS)
def test_resent_records_reach_the_reader_and_do_not_become_dead_letters(kind: str) -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        assert (await scene.send(1, 2)).state == "done"
        assert (scene.handled, await scene.open_letters()) == ([0, 1, 2, 3, 1, 2], 0)

    play(script, kind, count=4)


def test_a_large_resend_range_resumes_after_a_restart_and_stores_few_entries() -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        scene.handled.clear()
        scene.errors[130] = ConnectionError
        status = await scene.send(5, 249, timeout_s=5)
        assert (status.state, status.finished) == ("started", 125)
        await scene.stop()
        scene.errors.clear()
        await scene.start()
        await scene.readers.refresh()
        assert scene.handled == list(range(5, 250))
        assert len(scene.readers.state_topic_of(scene.name).entries.of(ResendReceipt)) == RESEND_WINDOW

    play(script, count=260)


def test_a_resent_record_that_fails_becomes_a_dead_letter() -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        scene.errors[1] = LookupError
        assert ((await scene.send(0, 2)).state, await scene.open_letters()) == ("done", 1)

    play(script)


def test_a_time_range_includes_its_start_and_excludes_its_end() -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        plan = await plan_resend(scene.readers, scene.name, "t", TimeSelection(1_000, 3_000))
        assert [(resend.start, resend.end) for resend in plan.requests] == [(1, 3)]

    play(script, count=5)


def test_a_cancelled_range_is_not_delivered() -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        await scene.stop()
        assert (await scene.send(0, 2, timeout_s=1)).state == "requested"
        assert await cancel_requests(scene.readers, scene.name) == 1
        await scene.start()
        assert scene.handled == [0, 1, 2]

    play(script)


def test_a_reader_rejects_a_range_that_was_deleted_after_the_request() -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        await scene.stop()
        await scene.send(0, 2, timeout_s=0)
        await scene.admin.delete_records({PARTITION: 1})
        await scene.start()
        await scene.readers.refresh()
        assert ([status.state for status in scene.readers.resends()], scene.handled) == (
            ["refused"],
            [0, 1, 2],
        )

    play(script)


def test_an_impossible_request_is_rejected_before_it_is_written() -> None:
    async def script(scene: Scene) -> None:
        await scene.start()
        await scene.admin.create_topic("other")
        await scene.admin.delete_records({PARTITION: 1})
        for reader, topic, selection, reason in [
            ("group:x", "t", (0, 1, 1), "has a dead-letter topic.*These consumers do: group:t"),
            ("group:t", "other", (0, 1, 1), "does not read other. Its topics are: t"),
            ("group:t", "t", (1, 1, 1), "t has no partition 1"),
            ("group:t", "t", (0, 0, 1), "before offset 1 have been deleted"),
            ("group:t", "t", (0, 1, 3), "only before offset 3"),
            ("group:t", "t", (0, 2, 1), "no messages in this range"),
        ]:
            with pytest.raises(NotFound, match=reason):
                await plan_resend(scene.readers, reader, topic, [OffsetSelection(*selection)])
        with pytest.raises(NotFound, match="has already processed the message at t-0@1"):
            await plan_skip(scene.readers, scene.name, PARTITION, 1)

    play(script)


@pytest.mark.parametrize("class_", [Consumer, ShareConsumer])
def test_a_record_that_immediately_crashes_a_new_reader_can_be_skipped(class_: Any) -> None:
    async def script(scene: Scene) -> None:
        has_crashed = asyncio.Event()

        async def crash(record: ConsumerRecord[Any, Any]) -> None:
            processing.cancel()
            has_crashed.set()

        async with class_("t", bootstrap_servers=SERVERS, group_id="t") as consumer:
            await asyncio.sleep(12)  # it has joined its group
            processing = asyncio.create_task(consumer.process(crash, dead_letter_topic="failed"))
            await has_crashed.wait()
        assert (await plan_skip(scene.readers, scene.name, PARTITION, 2)).offset == 2

    play(script, "group" if class_ is Consumer else "share-group")
