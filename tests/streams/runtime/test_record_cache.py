"""Tests that with `statestore_cache_max_bytes`, a table forwards only the last change per key in each commit
(KIP-63)."""

import operator
import tracemalloc
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

import pytest

from ottla.client import nullable
from ottla.client.serdes.serde import serde_for
from ottla.streams import App, SessionWindows, Topic, TopologyTestDriver, windowed
from ottla.streams.tasks.record_cache import RecordCache
from ottla.streams.topology.user_function import discard
from ottla.streams.topology.work import CacheFlush, TaskActivity
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

PULSES = Topic("pulses", key=str, value=int)
OUT = Topic("out", key=str, value=int)
FAILED = Topic("failed", key=str, value=int)
BACKLOG = [("ana", 1), ("ben", 10), ("ana", 2), ("ana", 3)]


def cached_app(cache_bytes: int = 10_000_000, **settings: Any) -> App:
    return App("ward", bootstrap_servers=SERVERS, statestore_cache_max_bytes=cache_bytes, **settings)


def results_of(app: App, *topics: Topic[Any, Any], backlog: Sequence[tuple[str, int]] = BACKLOG) -> list[Any]:
    """Start an application with a backlog, and return the records of each topic."""
    results: list[Any] = []

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, OUT.name, FAILED.name)
        for number, (key, pulse) in enumerate(backlog):
            await node.producer.send(
                PULSES, pulse, key=key, timestamp_ms=int(node.world.wall_s() * 1e3) + number
            )
        await node.start(app)
        await node.settle()
        results.extend([await node.read(topic) for topic in topics])

    with_a_node(check)
    return results


def sums(app: App) -> Any:
    return app.stream(PULSES).group_by_key().reduce("sums", lambda total, pulse: total + pulse)


@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
def test_a_commit_writes_one_result_and_one_changelog_record_per_key(guarantee: str) -> None:
    app = cached_app(processing_guarantee=guarantee)
    sums(app).to(OUT)
    results, changes = results_of(app, OUT, Topic("ward-sums-changelog", key=str, value=int))
    assert results == [("ben", 10), ("ana", 6)]
    assert sorted(changes) == sorted(results)


def test_a_full_cache_forwards_keys_before_the_commit() -> None:
    app = cached_app(100, max_poll_records=1)
    sums(app).to(OUT)
    assert results_of(app, OUT) == [[("ana", 1), ("ben", 10), ("ana", 3), ("ana", 6)]]


def test_a_session_that_is_merged_before_the_commit_is_never_forwarded() -> None:
    app = cached_app()
    out = Topic("out", key=windowed(str), value=nullable(int))
    app.stream(PULSES).group_by_key().windowed_by(
        SessionWindows(timedelta(minutes=1), grace=timedelta(0)), late="drop"
    ).count("all").to(out)
    assert [(window.key, count) for window, count in results_of(app, out)[0]] == [("ben", 1), ("ana", 3)]


def test_a_session_is_counted_once_when_a_second_record_has_the_same_timestamp() -> None:
    app = App("ward")
    sessions = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(SessionWindows(timedelta(minutes=1), grace=timedelta(0)), late="drop")
        .count("all")
    )
    groups = sessions.group_by(lambda _: "sessions", key=str).count("groups")
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 1, key="ana")
    driver.send(PULSES, 2, key="ana")
    assert driver.query(groups)["sessions"] == 1


def test_merged_sessions_leave_their_groups_even_if_the_reducer_mutates_its_argument() -> None:
    app = App("ward")
    lists = Topic("lists", key=str, value=list[int])
    gap = timedelta(milliseconds=10)
    windows = app.stream(lists).group_by_key().windowed_by(SessionWindows(gap, grace=100 * gap), late="drop")
    groups = windows.reduce("all", operator.iadd).group_by(len, key=int).count("groups")
    driver = TopologyTestDriver(app)
    for timestamp_ms in (0, 0, 20, 10):
        driver.send(lists, [72], key="ana", timestamp_ms=timestamp_ms)
    assert {length: count for length, count in driver.query(groups).items() if count} == {4: 1}


@pytest.mark.parametrize("is_async", [False, True])
def test_an_input_record_is_retried_and_then_skipped_if_a_step_after_the_cache_fails(is_async: bool) -> None:
    calls = []

    def check(total: int) -> int:
        calls.append(total)
        if total == 6:
            raise ValueError
        return total

    async def check_async(total: int) -> int:
        return check(total)

    app = cached_app(dead_letter_topic=FAILED.name, retry_delays_ms=[10, 10])
    totals = sums(app).to_stream()
    (totals.map_values_async(check_async) if is_async else totals.map_values(check)).to(OUT)
    assert results_of(app, OUT, FAILED) == [[("ana", 1), ("ben", 10), ("ana", 3)], [("ana", 3)]]
    assert calls.count(6) == 4  # once from the cache, then three attempts


def test_a_failing_step_after_the_cache_stops_an_application_that_cannot_skip() -> None:
    app = cached_app(retry_delays_ms=[])
    sums(app).to_stream().map_values(lambda total: 1 // (total - 6)).to(OUT)
    with pytest.raises(ZeroDivisionError) as raised:
        results_of(app, OUT)
    assert raised.value.__notes__ == ["Task 0_0 failed at pulses-0, offset 3."]


def test_changes_from_a_skipped_record_are_removed_from_the_cache() -> None:
    app = cached_app(dead_letter_topic=FAILED.name, retry_delays_ms=[])
    pulses = app.stream(PULSES)
    pulses.to_table("latest").to(OUT)
    pulses.map_values(lambda pulse: 1 // (pulse - 3))
    assert results_of(app, OUT, FAILED) == [[("ben", 10), ("ana", 2)], [("ana", 3)]]


def test_the_test_driver_commits_after_each_record() -> None:
    app = cached_app()
    app.stream(PULSES).flat_map_values(lambda pulse: [pulse] * 2, value=int).group_by_key().count("all").to(
        OUT
    )
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 72, key="ana")
    driver.send(PULSES, 73, key="ana", timestamp_ms=5, headers=[("bed", b"7")])
    assert [(record.value, record.timestamp, record.headers) for record in driver.read_records(OUT)] == [
        (2, 0, ()),
        (4, 5, (("bed", b"7"),)),
    ]


def test_the_cache_stays_within_its_memory_limit() -> None:
    current = TaskActivity(0, CacheFlush(0))
    cache = RecordCache(current)
    cache.bytes_max = 500_000
    hold = cache.caching_forwarder(discard, serde_for(str), serde_for(int))
    tracemalloc.start()
    try:
        for number in range(5_000):
            current.headers = ((f"trace-{number}", number.to_bytes(16)),)
            hold(f"patient-{number}", (number, number - 1), 10**12 + number)
            cache.evict(cache.bytes_max)
        own_code = [tracemalloc.Filter(True, path) for path in (__file__, "*/ottla/streams/*", "*/serdes/*")]
        traces = tracemalloc.take_snapshot().filter_traces(own_code).traces  # other threads allocate too
    finally:
        tracemalloc.stop()
    assert cache.bytes_max / 2 < sum(trace.size for trace in traces) <= cache.bytes_max
