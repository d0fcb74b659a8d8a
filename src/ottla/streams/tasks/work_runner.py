"""Runs the steps for one piece of work.

If a step fails, the work is either skipped or its error is recorded.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import NoReturn

from ottla.client.core.dead_letter import ReplayObstacle
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.topic import UndecodableRecord
from ottla.streams.tasks.clock import TaskClock
from ottla.streams.tasks.effects import Effects
from ottla.streams.tasks.pipeline import Pipeline
from ottla.streams.topology.failures import (
    IN_EVENT_LOOP,
    Failure,
    LateRecord,
    SkipPolicy,
    is_django_async_error,
    run_steps,
)
from ottla.streams.topology.graph import Subtopology, Topology
from ottla.streams.topology.work import CacheFlush, StepWork, TaskActivity, Work, describe_work


class WorkRunner:
    """Handles errors for one task. Without a `skipper`, every error is raised."""

    def __init__(
        self,
        topology: Topology,
        subtopology: Subtopology,
        *,
        current: TaskActivity,
        effects: Effects,
        pipeline: Pipeline,
        clock: TaskClock,
        skipper: SkipPolicy | None,
    ) -> None:
        self._task_id = f"{subtopology.id}_{current.partition}"
        self._is_global = subtopology.is_global
        self._table_topics = topology.decoded_tables(subtopology).keys()
        self._current = current
        self._effects = effects
        self._pipeline = pipeline
        self._clock = clock
        self.skipper = skipper
        self.failure: Failure | None = None
        """The last error that the task raised, along with the work that caused it."""
        self.dropped_records = 0
        """How many records were late, lacked a key or value, or were skipped after an error."""
        self.late_cause = ""
        """The most recent `TaskClock.explain_late` result that hasn't been logged yet."""
        self._last_late: dict[str, Work] = {}
        """The work that each step last dead-lettered. This avoids duplicates, as the same work can be late
        again after a `flat_map`."""

    def give_up(self, failure: Failure) -> bool:
        """Return whether the task will skip this failed work, unless the error handler objects."""
        return self.skipper is not None and self.skipper.give_up(failure)

    def given_up(self, work: Work) -> Exception | None:
        """Return the error to report if `work` must be skipped, or None otherwise.

        Such work is skipped without calling its steps.
        """
        return None if self.skipper is None else self.skipper.given_up(work)

    def begin(self, work: Work, steps: Callable[[], object]) -> bool:
        """Like `run`, but for the work's first steps.

        If the task has already given up on the work, the work fails without calling `steps`.
        """
        error = self.given_up(work)
        return self.run(work, steps if error is None else partial(_raise, error))

    def run(self, work: Work, steps: Callable[[], object]) -> bool:
        """Call `steps` on behalf of `work`. Return False if they failed and the work was skipped."""
        outer = self._current.work
        self._current.work = work
        try:
            if self.skipper is None:
                steps()
                return True
            return self._run_or_skip(work, steps, self.skipper)
        except Exception as error:
            self.record_failure(work, error)
            raise
        finally:
            self._current.work = outer

    def _run_or_skip(self, work: Work, steps: Callable[[], object], skipper: SkipPolicy) -> bool:
        effects = self._effects
        savepoint = effects.savepoint()

        try:
            run_steps(steps)
            outputs, changes = effects.outputs[savepoint.outputs :], effects.changes[savepoint.changes :]
            skipper.check_results(outputs, changes, self._clock.now_ms)
        except Exception as error:
            effects.undo(savepoint)
            failure = Failure(work, error)
            if isinstance(work, CacheFlush) or self._is_noted(error) or not skipper.should_skip(failure):
                raise

            obstacle = self._replay_obstacle(failure)
            self._write(
                skipper.report(failure, self._clock.now_ms, is_global=self._is_global, obstacle=obstacle)
            )
            self.dropped_records += 1
            return False
        return True

    def _replay_obstacle(self, failure: Failure) -> ReplayObstacle | None:
        """Return the reason why skipped work can't be replayed later, if there is one."""
        work, error = failure
        if isinstance(work, StepWork):
            return ReplayObstacle.NO_INPUT
        if work.topic in self._table_topics:
            return ReplayObstacle.TABLE

        has_begun = not (isinstance(error, UndecodableRecord) or self.given_up(work) is not None)
        return ReplayObstacle.PARTLY_PROCESSED if self._pipeline.keeps_early_effects and has_begun else None

    def report_late(self, step: str, cause: str) -> None:
        """Dead-letter the current work. Its other results are kept."""
        assert self.skipper is not None, "a step without `late` requires a dead-letter topic"

        work = self._current.work
        if self._last_late.get(step) is work:
            return

        self._last_late[step] = work
        failure = Failure(work, LateRecord(f"The record is too late for {step}. {cause}".rstrip()))
        obstacle = ReplayObstacle.PARTLY_PROCESSED
        self._write(self.skipper.report(failure, self._clock.now_ms, is_global=False, obstacle=obstacle))

    def _write(self, letters: Sequence[EncodedRecord]) -> None:
        """Add dead letters to the results, in record order regardless of which stage failed."""
        self._pipeline.run_last(partial(self._effects.outputs.extend, letters))

    def fail(self, work: Work, error: Exception) -> NoReturn:
        """Raise an error that `work` caused outside its steps, recording it as the task's `failure`."""
        self.record_failure(work, error)
        raise error

    def record_failure(self, work: Work, error: Exception) -> None:
        if self._is_noted(error):
            return

        self.failure = Failure(work, error)
        if is_django_async_error(error):
            error.add_note(IN_EVENT_LOOP)
        if not isinstance(error, UndecodableRecord):  # its message already names the partition and offset
            error.add_note(f"Task {self._task_id} failed at {describe_work(work)}.")

    def _is_noted(self, error: Exception) -> bool:
        """Return whether the error came from a timer or result that the current work triggered."""
        failure = self.failure
        return failure is not None and failure.error is error and isinstance(failure.work, StepWork)


def _raise(error: Exception) -> NoReturn:
    raise error
