"""Runs the steps for one piece of work. If they fail, it skips the work or notes the failure."""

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
    refuses_event_loop,
    run_steps,
)
from ottla.streams.topology.graph import Subtopology, Topology
from ottla.streams.topology.work import CacheFlush, StepWork, TaskActivity, Work, describe_work


class WorkRunner:
    """The error handling of one task. Without a `skipper`, it raises each error."""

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
        self._has_dead_letter_topic = topology.has_dead_letter_topic
        self._table_topics = topology.decoded_tables(subtopology).keys()
        self._current = current
        self._effects = effects
        self._pipeline = pipeline
        self._clock = clock
        self.skipper = skipper
        self.failure: Failure | None = None
        """The last error that the task has raised, with its work."""
        self.dropped_records = 0
        """How many records were late, lacked a key or value, or were skipped after an error."""
        self.lost_records = 0
        """How many records were late for a step that neither keeps them nor says `late="drop"`."""
        self.late_cause = ""
        """The last result of `TaskClock.explain_late` that is not logged yet."""
        self._last_late: dict[str, Work] = {}
        """By step, the work of its last dead letter. After a `flat_map`, the same work can be late again."""

    def give_up(self, failure: Failure) -> bool:
        """Return whether the task goes on after this failure, unless the error handler objects."""
        return self.skipper is not None and self.skipper.give_up(failure)

    def given_up(self, work: Work) -> Exception | None:
        """Return the error with which work must be skipped, without a call of its steps."""
        return None if self.skipper is None else self.skipper.given_up(work)

    def begin(self, work: Work, steps: Callable[[], object]) -> bool:
        """Like `run`, for the first steps of the work. Work that was given up fails instead."""
        error = self.given_up(work)
        return self.run(work, steps if error is None else partial(_raise, error))

    def run(self, work: Work, steps: Callable[[], object]) -> bool:
        """Call `steps` on behalf of `work`. Returns False if they have failed, and the work is skipped."""
        outer = self._current.work
        self._current.work = work
        try:
            if self.skipper is None:
                steps()
                return True
            return self._run_or_skip(work, steps, self.skipper)
        except Exception as error:
            self.note_failure(work, error)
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
        """Return why skipped work must not be done again later."""
        work, error = failure
        if isinstance(work, StepWork):
            return ReplayObstacle.NO_INPUT
        if work.topic in self._table_topics:
            return ReplayObstacle.TABLE
        has_begun = not (isinstance(error, UndecodableRecord) or self.given_up(work) is not None)
        return ReplayObstacle.PARTLY_PROCESSED if self._pipeline.keeps_early_effects and has_begun else None

    def report_late(self, step: str, cause: str) -> None:
        """Make a dead letter of the current work, or count it as lost. Its other results stand."""
        if self.skipper is None or not self._has_dead_letter_topic:
            self.lost_records += 1
            return
        work = self._current.work
        if self._last_late.get(step) is work:
            return
        self._last_late[step] = work
        failure = Failure(work, LateRecord(f"The record is too late for {step}. {cause}".rstrip()))
        obstacle = ReplayObstacle.PARTLY_PROCESSED
        self._write(self.skipper.report(failure, self._clock.now_ms, is_global=False, obstacle=obstacle))

    def _write(self, letters: Sequence[EncodedRecord]) -> None:
        """Add dead letters to the results. They keep the order of their records, whichever stage fails."""
        self._pipeline.run_last(partial(self._effects.outputs.extend, letters))

    def fail(self, work: Work, error: Exception) -> NoReturn:
        """Raise an error that `work` has caused outside of its steps, and make it the task's `failure`."""
        self.note_failure(work, error)
        raise error

    def note_failure(self, work: Work, error: Exception) -> None:
        if self._is_noted(error):
            return
        self.failure = Failure(work, error)
        if refuses_event_loop(error):
            error.add_note(IN_EVENT_LOOP)
        if not isinstance(error, UndecodableRecord):  # its message already names partition and offset
            error.add_note(f"Task {self._task_id} failed at {describe_work(work)}.")

    def _is_noted(self, error: Exception) -> bool:
        """Return whether the error belongs to a timer or a result that the current work has released."""
        failure = self.failure
        return failure is not None and failure.error is error and isinstance(failure.work, StepWork)


def _raise(error: Exception) -> NoReturn:
    raise error
