"""A wait returns the value that it found, and a failure shows the goal and the last value."""

import asyncio

import pytest

from tests.support.waiting import wait_until, wait_until_async


def test_the_first_true_value_is_returned() -> None:
    assert wait_until(iter([None, 0, 7, 8]).__next__, interval_s=0) == 7


def test_a_false_value_can_be_expected() -> None:
    assert wait_until(iter([2, 1, 0]).__next__, equals=0, interval_s=0) == 0


def test_a_timeout_shows_the_goal_the_last_value_and_the_details() -> None:
    with pytest.raises(AssertionError) as failed:
        wait_until(lambda: [1], "a full ISR", equals=[1, 2], timeout_s=0, details=lambda: "the log")
    assert str(failed.value) == "Waited 0 s for a full ISR. Last value: [1], expected: [1, 2]\nthe log"


def test_the_default_goal_is_the_source_of_the_condition() -> None:
    with pytest.raises(AssertionError, match=r"lambda: 3 - 3.*Last value: 0$"):
        wait_until(lambda: 3 - 3, timeout_s=0)


def test_a_coroutine_is_awaited() -> None:
    with pytest.raises(AssertionError, match="Last value: 1, expected: 2"):
        asyncio.run(wait_until_async(lambda: asyncio.sleep(0, 1), equals=2, timeout_s=0))


def test_a_cancelled_wait_shows_its_goal() -> None:
    async def work() -> None:
        async with asyncio.timeout(0):
            await wait_until_async(list, "a record")

    with pytest.raises(TimeoutError) as failed:
        asyncio.run(work())
    assert failed.value.__context__ is not None
    assert failed.value.__context__.__notes__[0].endswith("for a record. Last value: []")
