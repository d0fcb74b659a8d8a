"""Only a processor's constructor may create timers, because any other timer would be lost."""

from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import App, Context, MockContext, Topic, TopologyError, TopologyTestDriver
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

ORDERS, FAILED = Topic("orders", key=str, value=str), Topic("failed")
SECOND = timedelta(seconds=1)
REJECTED = "must be created in the processor's constructor"


class Remind:
    """Creates a timer for each order, with the clock that the order names."""

    def __init__(self, context: Context[str, str]) -> None:
        self.context = context

    def process(self, key: str, clock: Any) -> None:
        self.schedule(clock)

    def schedule(self, clock: Any) -> None:
        self.context.every(SECOND, print, clock=clock)


class Repeat(Remind):
    def __init__(self, context: Context[str, str]) -> None:
        super().__init__(context)
        context.every(SECOND, lambda: self.schedule("wall"))


def reminding(processor: type[Remind]) -> App:
    app = App("ward", bootstrap_servers=SERVERS, dead_letter_topic=FAILED.name, retry_delays_ms=[60_000])
    app.stream(ORDERS).process(processor, key=str, value=str)
    return app


@pytest.mark.parametrize("clock", ["wall", "stream"])
def test_a_timer_from_process_is_rejected_by_the_driver_and_the_mock(clock: str) -> None:
    with pytest.raises(TopologyError, match=REJECTED):
        TopologyTestDriver(reminding(Remind)).send(ORDERS, clock, key="ana")
    with pytest.raises(TopologyError, match=REJECTED):
        Remind(MockContext()).process("ana", clock)


def test_a_timer_from_another_timer_is_rejected() -> None:
    with pytest.raises(TopologyError, match=REJECTED):
        TopologyTestDriver(reminding(Repeat)).advance(SECOND)

    context = MockContext[str, str]()
    Repeat(context)
    with pytest.raises(TopologyError, match=REJECTED):
        context.advance(SECOND)


def test_a_mock_context_accepts_the_timers_of_a_processor_that_is_constructed_again() -> None:
    context = MockContext[str, str]()
    context.set_record(offset=7)
    context.advance(SECOND)
    context.every(SECOND, lambda: context.forward("ana", "reminder"))
    context.advance(SECOND)
    assert context.forwarded == [("ana", "reminder", 2_000)]


@pytest.mark.integration
def test_the_application_stops_at_once_and_writes_no_dead_letter() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(ORDERS.name)
        await node.send(ORDERS, ana="wall")
        with pytest.raises(TopologyError, match=REJECTED):
            await node.start(reminding(Remind))
        node.processes.clear()
        assert await node.read(FAILED) == []

    with_a_node(check)
