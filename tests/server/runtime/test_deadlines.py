"""Tests for deadlines on a real event loop, with a clock that the test controls."""

import asyncio
from functools import partial

from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import DEADLINES_PER_ITERATION_MAX, Deadlines
from ottla.sim.loop import SimLoop


def told(
    deadlines_at: list[int], *, cancelled: tuple[int, ...] = (), raising: int | None = None
) -> list[int]:
    """Let all deadlines pass. Return those that ran, in order."""

    async def run() -> list[int]:
        time_s, ran = [0.0], list[int]()
        deadlines = Deadlines(Clock(lambda: time_s[0]))
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: None)
        done = asyncio.Event()

        def action(at: int) -> None:
            if at == raising:
                raise RuntimeError("planted")
            ran.append(at)

        asked = {at: deadlines.at(at, partial(action, at)) for at in deadlines_at}
        deadlines.at(1_000, done.set)
        for at in cancelled:
            asked[at].cancel()
        time_s[0] = 1
        deadlines.at(0, lambda: None)
        await asyncio.wait_for(done.wait(), 5)
        return ran

    return asyncio.run(run())


def test_deadlines_run_in_chronological_order() -> None:
    assert told([30, 10, 20]) == [10, 20, 30]


def test_cancelled_deadlines_wake_the_event_loop_only_once() -> None:
    loop = SimLoop()
    times_s = set[float]()

    def now_s() -> float:
        times_s.add(loop.time())
        return loop.time()

    async def run() -> None:
        deadlines = Deadlines(Clock(now_s, now_s))
        for deadline in [deadlines.after(delay_ms, print) for delay_ms in range(100, 900, 20)]:
            deadline.cancel()
        await asyncio.sleep(1)

    loop.run_until_complete(run())
    loop.close()
    assert len(times_s) == 2  # the start, and the timer that was set before the cancellations


def test_other_work_runs_between_many_deadlines_that_are_due_at_once() -> None:
    loop, ran = SimLoop(), list[str]()
    deadlines = Deadlines(Clock(loop.time, loop.time))

    def start_other_work() -> None:
        loop.call_soon(ran.append, "other")

    async def run() -> None:
        deadlines.after(10, start_other_work)
        for _ in range(DEADLINES_PER_ITERATION_MAX):
            deadlines.after(10, partial(ran.append, "deadline"))
        await asyncio.sleep(1)

    loop.run_until_complete(run())
    loop.close()
    assert ran[-2:] == ["other", "deadline"]


def test_a_cancelled_deadline_does_not_run() -> None:
    assert told([10, 20], cancelled=(10,)) == [20]


def test_a_postponed_deadline_runs_only_at_its_new_time() -> None:
    loop, ran = SimLoop(), list[float]()
    deadlines = Deadlines(Clock(loop.time, loop.time))

    async def run() -> None:
        silence = deadlines.at(1_000, lambda: ran.append(loop.time()))
        silence.postpone(2_000)
        silence.postpone(3_000)
        deadlines.at(2_500, lambda: ran.append(loop.time()))
        await asyncio.sleep(6)

    loop.run_until_complete(run())
    loop.close()
    assert [round(at, 1) for at in ran] == [2.5, 3.0]


def test_a_postponed_deadline_can_be_cancelled() -> None:
    loop, ran = SimLoop(), list[str]()
    deadlines = Deadlines(Clock(loop.time, loop.time))

    async def run() -> None:
        silence = deadlines.at(1_000, lambda: ran.append("silent"))
        silence.postpone(2_000)
        await asyncio.sleep(1.5)
        silence.cancel()
        await asyncio.sleep(2)

    loop.run_until_complete(run())
    loop.close()
    assert ran == []
    assert len(deadlines) == 0


def test_an_action_that_raises_does_not_delay_others() -> None:
    assert told([10, 20, 30], raising=20) == [10, 30]


def test_received_data_is_handled_before_deadlines_after_an_event_loop_stall() -> None:
    loop, ran = SimLoop(), list[str]()
    deadlines = Deadlines(Clock(loop.time, loop.time))

    def hold_up() -> None:
        loop._idle.now = 5

    async def run() -> None:
        loop.call_at(0.5, hold_up)
        deadlines.at(1_000, lambda: ran.append("who is silent for a second has gone"))
        loop.call_at(2, lambda: ran.append("somebody speaks"))
        await asyncio.sleep(6)

    loop.run_until_complete(run())
    loop.close()
    assert ran == ["somebody speaks", "who is silent for a second has gone"]


def test_deadline_delays_under_overload_do_not_grow_with_the_number_of_deadlines() -> None:
    loop, ran = SimLoop(), list[float]()
    deadlines = Deadlines(Clock(loop.time, loop.time))

    async def run() -> None:
        for _ in range(4 * DEADLINES_PER_ITERATION_MAX):
            deadlines.after(10, lambda: ran.append(loop.time()))
        while deadlines:
            loop._idle.now += 0.5
            await asyncio.sleep(0)

    loop.run_until_complete(run())
    loop.close()
    assert ran[-1] - ran[0] < 2


def test_a_stall_after_an_earlier_overload_still_postpones_deadlines() -> None:
    loop, ran = SimLoop(), list[str]()
    deadlines = Deadlines(Clock(loop.time, loop.time))

    async def run() -> None:
        for _ in range(DEADLINES_PER_ITERATION_MAX):
            deadlines.after(10, lambda: None)
        while deadlines:
            loop._idle.now += 0.5
            await asyncio.sleep(0)
        deadlines.after(1_000, lambda: ran.append("timeout"))
        loop.call_later(2, lambda: ran.append("response"))
        loop._idle.now += 5
        await asyncio.sleep(1)

    loop.run_until_complete(run())
    loop.close()
    assert ran == ["response", "timeout"]
