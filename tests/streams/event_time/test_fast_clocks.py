"""Tests that an application reports a fast clock that makes other records late, and that both remedies
work."""

from datetime import timedelta
from typing import Any

import pytest

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from ottla.streams import App, TimeWindows, Topic
from tests.streams.comparison.timings import JavaClockDriver
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

PULSES, OUT = Topic("pulses", key=str, value=int), Topic("out", key=str, value=int)
FAST_MS = 50 * 60_000


def counting(timestamp: Any = None, late: Any = "drop", **settings: Any) -> App:
    """Return an application for records whose value is the time of their device."""
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    minutes = (
        app.stream(PULSES, timestamp=timestamp)
        .group_by_key()
        .windowed_by(TimeWindows(timedelta(minutes=1), grace=timedelta(0)), late=late)
    )
    minutes.count("counts").to_stream().map(lambda minute, n: (minute.key, n), key=str, value=int).to(OUT)
    return app


def test_the_dead_letter_names_the_future_dated_record_and_the_remedy() -> None:
    driver = JavaClockDriver(counting(late=None, dead_letter_topic="failed", retry_delays_ms=[]))
    for timestamp_ms in (0, FAST_MS, 0):
        driver.send(PULSES, timestamp_ms, key="ana", timestamp_ms=timestamp_ms)
    [letter] = driver.read_records(Topic("failed"))
    message = dict(letter.headers)["__streams.errors.message"] or b""
    assert b"3000 s ahead of the wall clock. It was advanced by pulses-0, offset 1." in message
    assert b"LogAppendTime" in message


@pytest.mark.integration
@pytest.mark.parametrize("remedy", [None, "LogAppendTime", "min"])
def test_the_log_names_the_cause_if_no_remedy_is_configured(
    remedy: str | None, caplog: pytest.LogCaptureFixture
) -> None:
    async def check(node: SimulatedNode) -> None:
        configs = {"message.timestamp.type": "LogAppendTime"} if remedy == "LogAppendTime" else {}
        await cluster_of(node.producer).call(create_topic(PULSES.name, 1, configs=configs))
        await node.start(
            counting((lambda record: min(record.value, record.timestamp)) if remedy == "min" else None)
        )
        now_ms = int(node.world.wall_s() * 1000)
        for key, device_ms in (("fast", now_ms + FAST_MS), ("ana", now_ms)):
            await node.producer.send(
                PULSES, device_ms, key=key, timestamp_ms=now_ms if remedy == "min" else device_ms
            )
        assert (("ana", 1) in await node.read(OUT)) == bool(remedy)

    with_a_node(check)
    assert ("ahead of the wall clock. It was advanced by pulses-0, offset 0." in caplog.text) == (
        remedy is None
    )
