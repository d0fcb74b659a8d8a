"""Tests that calls in asynchronous steps overlap, with no observable effect except on duration."""

import asyncio
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from ottla.streams import App, Stream, Topic, TopologyTestDriver, log_and_continue
from tests.streams.comparison.timings import BacklogDriver

ORDERS, BEDS, RESULTS, FAILED = (
    Topic(name, key=str, value=int) for name in ("orders", "beds", "results", "failed")
)


class Service:
    """Counts how many calls run at the same time."""

    def __init__(self, latency_s: float = 1) -> None:
        self._latency_s, self._running, self.most = latency_s, 0, 0

    async def call(self, number: int) -> int:
        self._running += 1
        self.most = max(self.most, self._running)
        await asyncio.sleep(self._latency_s)
        self._running -= 1
        return number


def run_backlog(app: App, orders: int, keys: int = 1_000) -> BacklogDriver:
    """Let each order wait, after a change of its bed."""
    driver = BacklogDriver(app)
    for number in range(orders):
        if "beds" in app.topology.describe():
            driver.send(BEDS, number, key=str(number % keys), timestamp_ms=2 * number)
        driver.send(ORDERS, number, key=str(number % keys), timestamp_ms=2 * number + 1)
    driver.run()
    return driver


@pytest.mark.integration
@pytest.mark.parametrize(
    ("options", "most"), [({}, 64), ({"concurrency": 3}, 3), ({"concurrency": 300}, 300)]
)
def test_calls_run_concurrently_up_to_the_step_limit(options: dict[str, Any], most: int) -> None:
    app, service = App("ward"), Service(latency_s=20)
    app.stream(ORDERS).map_values_async(service.call, **options).to(RESULTS)
    run_backlog(app, orders=5 * most)
    assert service.most == most


@pytest.mark.parametrize("concurrency", [0, 1.5, None])
def test_concurrency_must_be_a_positive_int(concurrency: Any) -> None:
    with pytest.raises(ValueError, match="must be an int of at least 1"):
        App("ward").stream(ORDERS).map_values_async(Service().call, concurrency=concurrency)


def test_calls_overlap_between_stateful_steps() -> None:
    app, service = App("ward"), Service()
    with_beds = app.stream(ORDERS).join(app.table(BEDS), max, value=int)
    with_beds.map_values_async(service.call, concurrency=8).group_by_key().count("counts").to(RESULTS)
    run_backlog(app, orders=50)
    assert service.most == 8


def test_steps_before_and_after_a_call_see_the_same_table_state() -> None:
    app = App("ward")
    beds = app.table(BEDS)
    first_beds = app.stream(ORDERS).join(beds, lambda _, bed: bed, value=int)
    first_beds.map_values_async(Service().call).join(beds, int.__sub__).to(RESULTS)
    assert run_backlog(app, orders=20, keys=1).read(RESULTS) == [("0", 0)] * 20


def fail_for_multiples_of(divisor: int) -> Callable[[int], int]:
    return lambda number: number + 0 // (number % divisor)


def test_failures_before_during_or_after_a_call_are_skipped_as_in_a_synchronous_step() -> None:
    def results(call: Callable[[Stream[str, int]], Stream[str, int]]) -> tuple[object, ...]:
        app = App("ward", dead_letter_topic="failed", retry_delays_ms=[])
        orders = app.stream(ORDERS)
        orders.group_by_key().count("counts").to(RESULTS)
        called = call(orders.map_values(fail_for_multiples_of(3), value=int))
        called.map_values(fail_for_multiples_of(7)).to(RESULTS)
        driver = run_backlog(app, orders=50, keys=4)
        return driver.read(RESULTS), driver.read(FAILED)

    async def fail_later(number: int) -> int:
        return fail_for_multiples_of(5)(number)

    expected = results(lambda orders: orders.map_values(fail_for_multiples_of(5), value=int))
    assert results(lambda orders: orders.map_values_async(fail_later)) == expected


def test_a_driver_continues_after_a_call_has_failed() -> None:
    async def invert(number: int) -> int:
        return 100 // number

    app = App("ward")
    app.stream(ORDERS).to(RESULTS)
    app.stream(ORDERS).map_values_async(invert).to(RESULTS)
    driver = TopologyTestDriver(app)
    with pytest.raises(ZeroDivisionError):
        driver.send(ORDERS, 0, key="ana")
    driver.send(ORDERS, 4, key="ana")
    assert driver.read(RESULTS) == [("ana", 4), ("ana", 25)]


def test_a_call_cancelled_from_within_fails_only_its_own_record() -> None:
    async def call(number: int) -> int:
        response = asyncio.get_running_loop().create_future()
        response.set_result(number) if number else response.cancel()
        return int(await response)

    app = App("ward", error_handler=log_and_continue, retry_delays_ms=[])
    app.stream(ORDERS).map_values_async(call).to(RESULTS)
    driver = TopologyTestDriver(app)
    for number in (0, 1):
        driver.send(ORDERS, number, key="ana")
    assert driver.read(RESULTS) == [("ana", 1)]


def test_calls_for_records_without_a_key_overlap() -> None:
    app, service, lines = App("ward"), Service(), Topic("lines", value=int)
    app.stream(lines).map_values_async(service.call, concurrency=8)
    driver = BacklogDriver(app)
    for number in range(50):
        driver.send(lines, number)
    driver.run()
    assert service.most == 8


def test_no_later_call_for_a_key_starts_after_a_fatal_one() -> None:
    calls = []

    async def call(number: int) -> int:
        calls.append(number)
        return 1 // (number - 30)

    app = App("ward")
    app.stream(ORDERS).map_values_async(call).to(RESULTS)
    with pytest.raises(ZeroDivisionError):
        run_backlog(app, orders=100, keys=1)
    assert calls[-1] == 30


def test_a_function_can_return_one_of_several_types_or_none() -> None:
    async def call(number: int) -> int | str | None:
        return str(number)

    app = App("ward")
    table = app.stream(ORDERS).map_values_async(call).to_table("texts")
    driver = TopologyTestDriver(app)
    driver.send(ORDERS, 7, key="ana")
    assert driver.query(table)["ana"] == "7"


@pytest.mark.parametrize("keeps_key", [True, False])
def test_each_call_sees_a_snapshot_of_an_object_that_a_generator_mutates(*, keeps_key: bool) -> None:
    def rows(count: int) -> Iterator[dict[str, int]]:
        row = {}
        for row["number"] in range(count):
            yield row

    async def call(row: dict[str, int]) -> int:
        return row["number"]

    app = App("ward")
    orders = app.stream(ORDERS)
    with_keys = orders.flat_map(lambda key, count: ((key, row) for row in rows(count)))
    (orders.flat_map_values(rows) if keeps_key else with_keys).map_values_async(call).to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.send(ORDERS, 3, key="ana")
    assert driver.read(RESULTS) == [("ana", 0), ("ana", 1), ("ana", 2)]


@pytest.mark.parametrize("setting", ["error_handler", "restore_listener"])
def test_functions_passed_as_settings_cannot_be_asynchronous(setting: str) -> None:
    settings: Any = {setting: Service().call}
    with pytest.raises(TypeError, match=f"{setting} is an `async def`"):
        App("ward", **settings)
