"""Interrupts a program once, with either a cancellation or an exception from application code."""

import asyncio
import types
from collections.abc import Callable, Coroutine, Generator
from random import Random
from typing import Any

from ottla.sim.invariants import Invariant, Violation

_STEP_S_MAX = 30.0
_WORK_S = 0.02


class ApplicationError(Exception):
    """The exception that a handler, a listener or a transaction's block raises."""


class Interrupter:
    """Counts the points at which a program can be interrupted, and interrupts it at one of them.

    Each `await` that suspends a step is such a point, even deep inside the client. So is each call of `work`.
    """

    def __init__(self, random: Random, point: int | None) -> None:
        """If `point` is None, the program is not interrupted."""
        self._random = random
        self._point = point
        self.point_count = 0
        self.interruption: str | None = None
        """The kind of the interruption, once it has happened."""
        self._step: asyncio.Task[None] | None = None
        self._has_cancelled = False

    async def run(self, step: Coroutine[Any, Any, object]) -> bool:
        """Run one step of the program. Returns False if it was interrupted. Raises its other errors."""
        self._has_cancelled = False
        task = self._step = asyncio.create_task(self._run(step))
        await asyncio.wait([task], timeout=_STEP_S_MAX)
        self._step = None
        if not task.done():
            raise Violation(Invariant.LIVENESS, "the last step did not end")
        if task.cancelled() and not self._has_cancelled:
            raise Violation(Invariant.NO_UNEXPECTED_ERRORS, "the last step raised CancelledError")
        if task.cancelled() or isinstance(task.exception(), ApplicationError):
            return False
        task.result()
        return True

    async def work(self) -> None:
        """Simulate application code, in any task: take some time, raise an error, or cancel the step."""
        if self._is_due():
            if self._random.random() < 0.7:
                self.interruption = "exception"
                raise ApplicationError
            self._cancel("cancellation during work")
        await asyncio.sleep(self._random.uniform(0, _WORK_S))

    def flip_coin(self) -> bool:
        """Return a random boolean that differs between the runs of one program."""
        return self._random.choice((True, False))

    async def _run(self, step: Coroutine[Any, Any, object]) -> None:
        await _observed(step, self._on_suspension)

    def _on_suspension(self, awaited: "asyncio.Future[Any] | None") -> None:
        if not self._is_due():
            return
        if awaited is None or self.flip_coin():
            asyncio.get_running_loop().call_soon(self._cancel, "cancellation while waiting")
        else:  # this callback runs before the one that wakes the task
            awaited.add_done_callback(lambda _: self._cancel("cancellation after waiting"))

    def _is_due(self) -> bool:
        self.point_count += 1
        return self.point_count - 1 == self._point

    def _cancel(self, kind: str) -> None:
        if self._step is not None and self._step.cancel():
            self.interruption = kind
            self._has_cancelled = True


@types.coroutine
def _observed(
    work: Coroutine[Any, Any, object], on_suspension: Callable[[Any], None]
) -> Generator[Any, None, None]:
    """Await `work`, and call `on_suspension` with each future that it waits for."""
    error: BaseException | None = None
    while True:
        try:
            awaited = work.send(None) if error is None else work.throw(error)
        except StopIteration:
            return
        on_suspension(awaited)
        try:
            error = None
            yield awaited
        except asyncio.CancelledError as cancellation:
            error = cancellation
        except Exception as failure:  # noqa: BLE001  # of the future, for `work`
            error = failure
