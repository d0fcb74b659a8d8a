"""Bounds the work on records that is done on the event loop.

A batch of 1 kB can decompress to millions of records or headers, so its cost is known only while it is read.
Code that reads records therefore spends from an `WorkBudget`. If that is used up, the work starts again as a
`Job`, which the runtime gives to a worker thread.
"""

from collections.abc import Callable, Generator
from typing import Any, Generic, TypeVar

T = TypeVar("T")

INLINE_STEPS = 40_000
"""Steps allowed on the event loop. They take less than 100 ms even without compiled code.

A step is one record, one header or `BYTES_PER_STEP` bytes.
"""
BYTES_PER_STEP = 128
_UNLIMITED_STEPS = 1 << 50


class WorkBudgetExceeded(Exception):
    """The allowance is used up. The work has changed nothing."""


class WorkBudget:
    """A budget of work: the steps that are left until other clients must be served."""

    steps = INLINE_STEPS

    def require(self, steps: int) -> None:
        """Raise WorkBudgetExceeded if fewer steps are left."""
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
    """Work that is too long for the event loop. It uses nothing that the event loop may change."""

    def __init__(self, work: Callable[[WorkBudget], T]) -> None:
        self._work = work
        self._outcome: tuple[T] | Exception | None = None

    def run(self) -> None:
        """Do the work, in any thread."""
        try:
            self._outcome = (self._work(unlimited()),)
        except Exception as error:  # noqa: BLE001  `result` raises it
            self._outcome = error

    def result(self) -> T:
        """Return what the work returned, or raise what it raised. Do the work now if it was not run."""
        if self._outcome is None:
            return self._work(unlimited())
        if isinstance(self._outcome, Exception):
            raise self._outcome
        return self._outcome[0]


WithJobs = Generator[Job[Any], None, T]
"""A computation that pauses at each job, so that its caller can run the job in a worker thread."""


def run_or_offload(allowance: WorkBudget, work: Callable[[WorkBudget], T]) -> WithJobs[T]:
    """Return the result of `work`. Yield it as a job if it needs more than `allowance`."""
    try:
        return work(allowance)
    except WorkBudgetExceeded:
        job = Job(work)
    yield job
    allowance.renew()
    return job.result()
