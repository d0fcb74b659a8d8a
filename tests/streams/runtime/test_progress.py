"""Tests for how long a failure counts as waiting in the health check of a Streams application."""

import asyncio

import pytest

from ottla.client import ConsumerRecord
from ottla.sim.world import SimWorld
from ottla.streams import App
from ottla.streams.runtime.progress import Progress
from ottla.streams.topology.failures import Failure
from ottla.streams.topology.work import TimerCall, Work, position_of
from tests.streams.tasks.test_due_times import start

RECORD = ConsumerRecord[bytes | None, bytes | None]("pulses", 0, 7, 0, b"bed", b"", ())
RECURRING = [RECORD._replace(is_replay=True), TimerCall("reminders", 0)]


def is_waiting_after(work: Work, *pauses_s: float, is_backing_off: bool = False) -> bool:
    """Fail `work` before each pause, and return whether it is still waiting at the end."""
    results = []

    async def run() -> None:
        progress = Progress(App("ward").settings)
        task = start([], now_ms=0)
        for pause_s in pauses_s:
            progress.fail(task, Failure(work, ValueError()))
            await asyncio.sleep(pause_s)
            progress.update([task], assigned={task.id}, held={task.id} if is_backing_off else ())
        results.append(progress.is_unfinished(position_of(work)))

    SimWorld(1).run(run())
    return results[0]


@pytest.mark.parametrize("work", RECURRING, ids=["replay", "timer"])
def test_a_failed_replay_or_timer_stops_waiting_after_a_minute_without_another_failure(work: Work) -> None:
    assert is_waiting_after(work, 59)
    assert is_waiting_after(work, 59, 59)
    assert not is_waiting_after(work, 61)


@pytest.mark.parametrize("work", RECURRING, ids=["replay", "timer"])
def test_a_failure_does_not_expire_while_its_task_is_backing_off(work: Work) -> None:
    assert is_waiting_after(work, 3_600, is_backing_off=True)


def test_a_failed_input_record_never_expires() -> None:
    assert is_waiting_after(RECORD, 3_600)
