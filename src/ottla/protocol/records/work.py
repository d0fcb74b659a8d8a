"""Limits how much record processing happens on the event loop.

A 1 kB batch can decompress to millions of records or headers, so its cost only becomes known while it is
being read. Code that reads records therefore draws on a `WorkBudget`. If the budget runs out, the work is
restarted as a `Job`, which the runtime hands to a worker thread.
"""

from collections.abc import Callable, Generator
from typing import Any, Generic, TypeVar

T = TypeVar("T")

INLINE_STEPS = 40_000
"""The number of steps allowed on the event loop. They take less than 100 ms even without compiled code.

A step is one record, one header or `BYTES_PER_STEP` bytes.
"""
BYTES_PER_STEP = 128
_UNLIMITED_STEPS = 1 << 50


class WorkBudgetExceeded(Exception):
    """The work budget ran out. The interrupted work hasn't changed anything."""


class WorkBudget:
    """The number of steps that may still be taken before other clients must be served."""

    steps = INLINE_STEPS

    def require(self, steps: int) -> None:
        """Raise WorkBudgetExceeded if fewer than `steps` steps remain."""
        if steps > self.steps:
            raise WorkBudgetExceeded

    def spend(self, steps: int) -> None:
        self.require(steps)
        self.steps -= steps

    def renew(self) -> None:
        self.steps = INLINE_STEPS


def unlimited() -> WorkBudget:
    allowance = WorkBudget()
    allowance.steps = _UNLIMITED_STEPS
    return allowance


class Job(Generic[T]):
    """Work that would take too long on the event loop. It must not use state that the loop may change."""

    def __init__(self, work: Callable[[WorkBudget], T]) -> None:
        self._work = work
        self._outcome: tuple[T] | Exception | None = None

    def run(self) -> None:
        """Do the work and store its outcome. This may be called from any thread."""
        try:
            self._outcome = (self._work(unlimited()),)
        except Exception as error:  # noqa: BLE001  # re-raised by `result`
            self._outcome = error

    def result(self) -> T:
        """Return the work's result or raise its error, running the work now if it hasn't run yet."""
        if self._outcome is None:
            return self._work(unlimited())
        if isinstance(self._outcome, Exception):
            raise self._outcome
        return self._outcome[0]


WithJobs = Generator[Job[Any], None, T]
"""A computation that pauses at each job, so that its caller can run the job in a worker thread."""


def run_or_offload(allowance: WorkBudget, work: Callable[[WorkBudget], T]) -> WithJobs[T]:
    """Return the result of `work`.

    If the work exceeds `allowance`, it is yielded as a job for the caller to run.
    """
    try:
        return work(allowance)
    except WorkBudgetExceeded:
        job = Job(work)
    yield job
    allowance.renew()
    return job.result()
