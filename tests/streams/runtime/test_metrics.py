"""Tests for application metrics, which use the same names as in Kafka Streams."""

from datetime import timedelta
from math import isnan
from time import time

import pytest

from ottla.client import MetricName, Producer
from ottla.metrics.sensors import Latency, Sensors
from ottla.streams import App, Context, TimeWindows, Topic, log_and_continue
from tests.client.running import run
from tests.streams.runtime.test_running import WordCount
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

TASK, UPDATER = "stream-task-metrics", "stream-state-updater-metrics"


def test_records_are_counted_by_thread_task_node_topic_and_store(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        await words.send("hello big world", "hello")
        app, _ = words.app()
        async with app:
            await words.results(4)
            assert app.metrics()[MetricName("alive-stream-threads", "stream-metrics")] == 1
        expected = {
            MetricName("alive-stream-threads", "stream-metrics"): 0,
            MetricName("task-created-total", "stream-thread-metrics"): 2,
            MetricName("process-total", "stream-thread-metrics"): 6,
            MetricName("process-total", "stream-task-metrics", "1_0"): 4,
            MetricName(
                "process-total", "stream-processor-node-metrics", "0_0", "KSTREAM-SOURCE-0000000000"
            ): 2,
            MetricName("records-consumed-total", "stream-topic-metrics", "0_0", words.lines.name): 2,
            MetricName("records-produced-total", "stream-topic-metrics", "1_0", words.totals.name): 4,
            MetricName("put-total", "stream-state-metrics", "1_0", "word-counts"): 4,
        }
        assert {name: app.metrics()[name] for name in expected} == expected
        assert app.metrics()[MetricName("commit-latency-avg", "stream-thread-metrics")] > 0

    run(work)


def test_late_keyless_and_failed_records_count_as_dropped_but_still_report_their_latency(
    ottla_servers: str,
) -> None:
    async def work() -> None:
        id_, now_ms = WordCount(ottla_servers).id, int(time() * 1000)
        app, beats = (
            App(id_, bootstrap_servers=ottla_servers, error_handler=log_and_continue, retry_delays_ms=[]),
            Topic(id_, value=int),
        )
        app.stream(beats).group_by_key().windowed_by(
            TimeWindows(timedelta(seconds=1), grace=timedelta(0)), late="drop"
        ).count("beats")
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for key, age_ms in ((b"ana", 0), (b"ana", 600_000), (None, 0)):
                await producer.send(beats, 1, key=key, partition=0, timestamp_ms=now_ms - age_ms)
            await producer.send(id_, b"undecodable", partition=0, timestamp_ms=now_ms)
        async with app:
            await wait_until_async(
                lambda: app.metrics().get(MetricName("process-total", TASK, "0_0"), 0) >= 4
            )
        found = {name.name: value for name, value in app.metrics().items() if name.task_id == "0_0"}
        assert found["dropped-records-total"] == 3
        least_ms, mean_ms, most_ms = (found[f"record-e2e-latency-{each}"] for each in ("min", "avg", "max"))
        assert 0 <= least_ms < 150_000 <= mean_ms < 300_000 < 600_000 <= most_ms

    run(work)


def test_restored_records_and_paused_tasks_are_counted(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        await words.send("hello big world")
        async with words.app(state_store="memory")[0]:
            await words.results(3)
        app, _ = words.app(state_store="memory")
        app.pause()
        async with app:
            expected = {
                MetricName("restore-total", TASK, "1_0"): 3,
                MetricName("restore-remaining-records-total", TASK, "1_0"): 0,
                MetricName("active-restoring-tasks", UPDATER): 0,
                MetricName("active-paused-tasks", UPDATER): 2,
            }
            assert {name: app.metrics()[name] for name in expected} == expected

    run(work)


class Ticking:
    def __init__(self, context: Context[None, None]) -> None:
        context.every(timedelta(milliseconds=1), lambda: None)

    def process(self, key: object, value: object) -> None:
        """Ignore the record."""


def test_timer_call_latency_is_measured(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        app = App(words.id, bootstrap_servers=ottla_servers)
        app.stream(words.lines).process(Ticking)
        async with app:
            await wait_until_async(
                lambda: app.metrics().get(MetricName("punctuate-total", "stream-thread-metrics"), 0) >= 2
            )
        assert app.metrics()[MetricName("punctuate-latency-max", "stream-thread-metrics")] >= 0

    run(work)


def test_rates_and_latencies_cover_only_the_last_two_windows() -> None:
    sensors, name = Sensors(now_s=0), MetricName("poll", "group")

    def values_at(now_s: float) -> list[float]:
        sensors.advance(now_s)
        found = sensors.values(now_s)
        return [found[name._replace(name=f"poll-{each}")] for each in ("total", "rate", "avg", "max")]

    sensors.totals[name] += 60
    sensors.measure(name, Latency(2, 10, 3, 7))
    assert values_at(30) == [60, 2, 5, 7]
    sensors.totals[name] += 30
    sensors.measure(name, Latency(1, 2, 2, 2))
    assert values_at(45) == [90, 2, 4, 7]
    assert values_at(60) == [90, 1, 2, 2]
    assert values_at(90)[:2] == [90, 0]
    assert isnan(values_at(90)[2])
