"""Tests that a processor can access record metadata, set headers, cancel timers and read tables."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import (
    App,
    Context,
    MockContext,
    MockValuesContext,
    Topic,
    TopologyError,
    TopologyTestDriver,
)
from ottla.streams.topology.timers import Timers

PULSES, BEDS = Topic("pulses", key=str, value=int), Topic("beds", key=str, value=int)
RESULTS = Topic("results", key=str, value=str)
SECOND = timedelta(seconds=1)
UNIT, WARD = ("unit", b"bpm"), ("ward", b"3")


def processor(process: Callable[[Any, str], object]) -> Any:
    """Return a processor class that calls `process` with its context and the key."""

    class Processor:
        def __init__(self, context: Any) -> None:
            self.context = context

        def process(self, key: str, value: int) -> None:
            process(self.context, key)

    return Processor


class Locate:
    """Passes on the place of each record, and what a timer sees of it."""

    def __init__(self, context: Context[str, str]) -> None:
        self.context = context
        self.timer = context.every(SECOND, lambda: self.process("timer", 0))

    def process(self, key: str, value: int) -> None:
        self.context.forward(key, f"{self.context.topic} {self.context.partition} {self.context.offset}")
        if value < 0:
            self.timer.cancel()


def test_the_context_has_a_topic_and_offset_for_records_but_not_for_timers() -> None:
    app = App("app")
    app.stream(PULSES, BEDS).process(Locate).to(RESULTS)
    driver = TopologyTestDriver(app)
    for topic in (PULSES, BEDS, PULSES):
        driver.send(topic, 1, key="ana")
    driver.advance(SECOND)
    places = [place for _, place in driver.read(RESULTS)]
    assert places == ["pulses 0 0", "beds 0 0", "pulses 0 1", "None 0 None"]


def test_a_mock_context_reports_the_record_metadata_set_by_the_test() -> None:
    context = MockContext[str, str]()
    context.set_record(topic="pulses", partition=3, offset=7)
    Locate(context).process("ana", 1)
    context.advance(SECOND)
    assert context.forwarded == [("ana", "pulses 3 7", 0), ("timer", "None 3 None", 1000)]


def test_a_cancelled_timer_is_not_called_again() -> None:
    app = App("app")
    app.stream(PULSES).process(Locate).to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.advance(SECOND)
    driver.send(PULSES, -1, key="ana")
    driver.advance(SECOND)
    assert [key for key, _ in driver.read(RESULTS)] == ["timer", "ana"]


def test_a_timer_can_cancel_itself_without_affecting_other_timers() -> None:
    context, calls = MockContext[str, str](), list[str]()

    def call_once() -> None:
        calls.append("once")
        timer.cancel()

    timer = context.every(SECOND, call_once)
    context.every(SECOND, lambda: calls.append("always"))
    context.advance(SECOND)
    context.advance(SECOND)
    assert calls == ["once", "always", "always"]


def test_cancelled_timers_do_not_accumulate() -> None:
    timers = Timers()
    timers.add(1, 1, print)
    for _ in range(100):
        timers.add(10**9, 1, print).cancel()
    assert len(timers._due) <= 2


def forward_twice(context: Context[str, str], key: str) -> None:
    context.forward(key, "first", headers=[*context.headers, WARD])
    context.forward(key, "second")


async def unchanged(value: str) -> str:
    return value


@pytest.mark.parametrize("is_async", [False, True])
def test_headers_set_by_a_processor_apply_to_only_one_result(is_async: bool) -> None:
    app = App("app")
    results = app.stream(PULSES).process(processor(forward_twice), key=str, value=str)
    (results.map_values_async(unchanged) if is_async else results).to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 1, key="ana", headers=[UNIT])
    assert [list(record.headers) for record in driver.read_records(RESULTS)] == [[UNIT, WARD], [UNIT]]


def test_mock_contexts_collect_forwarded_headers() -> None:
    context, values = MockContext[str, str](headers=[UNIT]), MockValuesContext[str](headers=[UNIT])
    forward_twice(context, "ana")
    values.forward("first", headers=[])
    assert (context.forwarded_headers, values.forwarded_headers) == ([[UNIT, WARD], [UNIT]], [[]])


def test_an_unwritable_header_fails_its_record_without_leaking_into_the_error() -> None:
    headers: Any = [("name", "secret")]
    with pytest.raises(TypeError, match="pairs of a str and bytes") as raised:
        MockContext[str, str]().forward("ana", "first", headers=headers)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    "read",
    [
        lambda app: app.table(BEDS),
        lambda app: app.global_table(BEDS),
        lambda app: app.table(BEDS).filter(lambda bed: bed > 0),
        lambda app: app.stream(BEDS).group_by_key().sum("sums"),
    ],
)
def test_a_processor_reads_the_current_values_of_a_table(read: Callable[[App], Any]) -> None:
    app = App("app")
    beds = read(app)
    look_up = processor(lambda context, key: context.forward(str(context.table(beds).get(key))))
    app.stream(PULSES).process_values(look_up, beds, value=str).to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 1, key="ana")
    driver.send(BEDS, 7, key="ana")
    driver.send(PULSES, 1, key="ana")
    assert driver.read(RESULTS) == [("ana", "None"), ("ana", "7")]


def test_a_table_must_be_copartitioned_with_the_stream_that_reads_it() -> None:
    app = App("app")
    pulses, beds = app.stream(PULSES), app.table(BEDS)
    pulses.process(Locate, beds)
    assert app.topology.copartitioned == [(pulses.step.name, beds.step.name)]
    with pytest.raises(TopologyError, match="Call `repartition"):
        pulses.select_key(str).process(Locate, beds)


def test_a_table_that_was_not_passed_to_the_step_is_rejected() -> None:
    app = App("app")
    beds = app.table(BEDS)
    app.stream(PULSES).process(processor(lambda context, _: context.table(beds)))
    with pytest.raises(ValueError, match="Pass the store or its table to this step"):
        TopologyTestDriver(app).send(PULSES, 1, key="ana")


def test_a_mock_context_exposes_the_tables_supplied_by_the_test() -> None:
    beds = App("app").table(BEDS)
    reader = MockContext[str, str](tables={beds: {"ana": 7}}).table(beds)
    assert (reader.get("ana"), reader.get("bob")) == (7, None)
