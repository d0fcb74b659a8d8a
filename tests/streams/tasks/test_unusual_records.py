"""Tests for records that have no timestamp or exceed the default size limit."""

from datetime import timedelta
from typing import Any

import pytest

from ottla.client import Admin, Producer, UndecodableRecord
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.streams import App, Topic
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.state.backends.task_state import MemoryState
from ottla.streams.tasks.task import StreamTask
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

NOTES, OUT = Topic("notes", key=str, value=str), Topic("out", key=str, value=int)
WITHOUT_TIMESTAMP: RawRecord = ConsumerRecord("notes", 0, 0, -1, b"ana", b"well", ())


def counting_task(**settings: Any) -> StreamTask:
    app = App("ward", **settings)
    app.stream(NOTES).group_by_key().count("counts", ttl=timedelta(days=1)).to(OUT)
    skipper = Skipper(app.topology, app.settings) if settings else None
    (steps,) = app.topology.subtopologies()
    return StreamTask(
        app.topology, steps, partition=0, now_ms=9, global_stores={}, state=MemoryState(), skipper=skipper
    )


def test_a_record_without_a_timestamp_fails() -> None:
    with pytest.raises(UndecodableRecord, match="Pass a `timestamp` function"):
        counting_task().process([WITHOUT_TIMESTAMP], now_ms=9)


def test_a_record_without_a_timestamp_is_dead_lettered_with_the_current_time() -> None:
    task = counting_task(dead_letter_topic="failed", retry_delays_ms=[])
    task.process([WITHOUT_TIMESTAMP], now_ms=9)
    outputs, changes = task.effects.take()
    assert ([output[:5] for output in outputs], changes) == ([("failed", None, b"ana", b"well", 9)], [])


def test_max_request_size_lets_large_values_through_repartitions_and_changelogs() -> None:
    size = 2_000_000
    app = App(
        "ward",
        bootstrap_servers=SERVERS,
        max_request_size=size,
        dead_letter_topic="failed",
        retry_delays_ms=[],
    )
    app.stream(NOTES).repartition("again").to_table("latest").map_values(len, value=int).to(OUT)

    async def check(node: SimulatedNode) -> None:
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.create_topic(NOTES.name, configs={"max.message.bytes": str(size)})
        async with Producer(bootstrap_servers=SERVERS, max_request_size=size) as producer:
            await producer.send(NOTES, "x" * 1_500_000, key="ana")
        await node.start(app)
        assert await node.read(OUT) == [("ana", 1_500_000)]

    with_a_node(check)
