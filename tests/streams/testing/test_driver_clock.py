"""A test driver's clock starts at the first record, and follows later records."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import App, Context, Driver, StateStore, Topic, TopologyTestDriver
from ottla.testing.streams import SimulatedTestDriver

ARRIVALS, ALARMS = Topic("arrivals", key=str, value=int), Topic("alarms", key=str, value=int)
DEADLINES = StateStore("deadlines", key=str, value=int)
MINUTE, MINUTE_MS = timedelta(minutes=1), 60_000
NOON_MS = 1_700_000_000_000
Create = Callable[..., Driver]


class Unseen:
    """Forwards the time at which it finds a patient more than 20 minutes after their arrival."""

    def __init__(self, context: Context[str, int]) -> None:
        self.context = context
        self.deadlines = context.store(DEADLINES)
        context.every(5 * MINUTE, self.report)

    def process(self, patient: str, _: int) -> None:
        self.deadlines[patient] = self.context.timestamp + 20 * MINUTE_MS

    def report(self) -> None:
        for patient, deadline_ms in list(self.deadlines.items()):
            if deadline_ms < self.context.timestamp:
                self.context.forward(patient, self.context.timestamp)
                del self.deadlines[patient]


def triage(**options: Any) -> App:
    app = App("triage")
    app.stream(ARRIVALS, **options).process(Unseen, DEADLINES).to(ALARMS)
    return app


@pytest.fixture(params=["plain", pytest.param("simulated", marks=pytest.mark.integration)])
def create(request: pytest.FixtureRequest) -> Iterator[Create]:
    with ExitStack() as stack:

        def simulated(app: App, **options: Any) -> Driver:
            return stack.enter_context(SimulatedTestDriver(app, **options))

        yield TopologyTestDriver if request.param == "plain" else simulated


def test_the_first_record_sets_the_clock_and_the_timers_start_from_there(create: Create) -> None:
    driver = create(triage())
    driver.send(ARRIVALS, 0, key="ana", timestamp_ms=NOON_MS + 1)
    driver.advance(24 * MINUTE)
    assert driver.read(ALARMS) == [("ana", NOON_MS + 1 + 24 * MINUTE_MS)]

    driver.send(ARRIVALS, 0, key="luis", timestamp_ms=NOON_MS)
    driver.advance(MINUTE - timedelta(milliseconds=1))
    assert driver.read(ALARMS) == []
    driver.advance(timedelta(milliseconds=1))
    assert driver.read(ALARMS) == [("luis", NOON_MS + 1 + 25 * MINUTE_MS)]


def test_the_timers_that_are_due_run_before_a_later_record(create: Create) -> None:
    driver = create(triage())
    driver.send(ARRIVALS, 0, key="ana", timestamp_ms=NOON_MS)
    driver.send(ARRIVALS, 0, key="ana", timestamp_ms=NOON_MS + 30 * MINUTE_MS)
    assert driver.read(ALARMS) == [("ana", NOON_MS + 30 * MINUTE_MS)]


def test_the_clock_follows_the_time_that_a_timestamp_function_returns(create: Create) -> None:
    driver = create(triage(timestamp=lambda record: record.value))
    driver.send(ARRIVALS, NOON_MS, key="ana")
    driver.advance(21 * MINUTE)
    assert driver.read(ALARMS) == [("ana", NOON_MS + 21 * MINUTE_MS)]


def test_with_a_start_time_an_old_record_does_not_set_the_clock(create: Create) -> None:
    driver = create(triage(), start_ms=NOON_MS)
    driver.send(ARRIVALS, 0, key="ana", timestamp_ms=NOON_MS - 60 * MINUTE_MS)
    driver.advance(5 * MINUTE)
    assert driver.read(ALARMS) == [("ana", NOON_MS + 5 * MINUTE_MS)]
