"""Applies the clients' failure policy to steps: wait out an outage, and retry other errors.

All of a task's keys share its stores and its stream time, so no record may overtake one that is waiting. The
whole task therefore backs off, while the other tasks continue. If an asynchronous call failed and the task
has nothing else to commit, the task then repeats only that call. Otherwise, the task discards its work since
the last commit and resumes from there, one record at a time. Timers and held-back results are retried just
like input records.

A failure has one of four outcomes:

1. During an outage, the task backs off, and the failure doesn't count as an attempt.
2. For any other error with attempts remaining, the task backs off for the next retry delay.
3. With no attempts remaining, the work is skipped in the same transaction, or the application fails.
4. Like 3, but the call timed out or an operator stopped it, so the transaction may have timed out too. The
   skip is deferred: the task restarts, and `given_up` then tells the task to skip the work without calling
   its steps.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Container
from contextlib import suppress
from dataclasses import dataclass
from sys import maxsize
from typing import Final, NamedTuple, TypeVar

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.batch_sizes import BatchSizes
from ottla.client.core.failure_policy import (
    NOT_FAILED,
    Action,
    Decision,
    FailurePolicy,
    HandlerTimedOut,
    SkippedByOperator,
    outage_decision,
)
from ottla.client.core.shared_backoff import SharedBackoff
from ottla.client.dead_letters.requests import OperatorRequests
from ottla.client.serdes.serde import RegistryError
from ottla.streams.tasks.call_memo import CompletedCalls
from ottla.streams.topology.failures import Failure, is_fatal
from ottla.streams.topology.work import (
    HeldResult,
    Identity,
    Position,
    StepWork,
    Work,
    identity_of,
    is_replay,
    position_of,
)

_SINGLE_RECORDS_MAX: Final = 100
"""The maximum number of discarded records that are retried one per transaction. Fast steps normally process
thousands per transaction."""
_log = logging.getLogger("ottla.streams")

Result = TypeVar("Result")


@dataclass(slots=True)
class _Recovery:
    """A failed task's backoff, and the size of its next transaction."""

    retry_at_s: float
    is_outage: bool
    sizes: BatchSizes


class _NextStep(NamedTuple):
    """What to do after a failure, and whether the retry serves only to skip the work (outcome 4)."""

    decision: Decision
    is_deferred_skip: bool = False


class Retries:
    """Tracks attempts for failed records, and their tasks' backoff. Times are monotonic seconds."""

    def __init__(self, policy: FailurePolicy, *, can_skip: bool) -> None:
        self._policy = policy
        self._can_skip = can_skip
        self.requests = OperatorRequests()
        self._decisions: dict[Identity, Decision] = {}
        """The latest decision for each piece of failed, unfinished work. The position of each piece also has
        an entry in `successes`."""
        self._given_up: dict[Identity, Exception] = {}
        """The work to skip when its task reaches it again, with the error for its dead letter."""
        self.successes: dict[Position, CompletedCalls] = {}
        """The calls that succeeded at each position where a task has failed. The tasks read and update
        these."""
        self._recoveries: dict[str, _Recovery] = {}
        """The recovery state by task id, oldest failure first."""
        self._backoff = SharedBackoff()
        self._backoff_round = 0
        self.held: set[str] = set()
        """The ids of the tasks that are backing off. Each task has an entry in `_recoveries` that says how
        long its backoff lasts."""

    def decide(self, failure: Failure) -> Decision:
        """Return what to do after a failure. This does not count as an attempt."""
        return self._next_step(failure).decision

    def _next_step(self, failure: Failure) -> _NextStep:
        work, error = failure
        previous = self._decisions.get(identity_of(work), NOT_FAILED)
        is_given_up = error is self.given_up(work)
        is_permanent = is_given_up or is_replay(work) or failure.kind != "processing" or is_fatal(error)
        decision = self._policy.decide(error, previous, is_permanent=is_permanent)

        if decision.action is not Action.GIVE_UP or not self._can_skip:
            return _NextStep(decision)
        if isinstance(error, RegistryError):  # the record may be valid
            return _NextStep(outage_decision(previous))
        if isinstance(error, HandlerTimedOut | SkippedByOperator) and not is_given_up:
            return _NextStep(previous._replace(action=Action.RETRY, delay_ms=0), is_deferred_skip=True)
        return _NextStep(decision)

    def give_up(self, failure: Failure) -> bool:
        """Return whether a record has run out of attempts."""
        work, error = failure
        is_given_up = self.decide(failure).action is Action.GIVE_UP
        if is_given_up and isinstance(work, HeldResult) and position_of(work) in self.successes:
            self._given_up.setdefault(identity_of(work), error)  # a later result may need more attempts
        return is_given_up

    def count_attempt(
        self, task_id: str, failure: Failure, discarded: int, now_s: float, *, has_progressed: bool
    ) -> Decision:
        """Count a failure that made a task discard `discarded` records, and return what to do next.

        `has_progressed` means that other calls in the same attempt succeeded for the first time.
        """
        identity = identity_of(failure.work)
        successes = self.successes.setdefault(position_of(failure.work), CompletedCalls())
        previous = self._decisions.get(identity, NOT_FAILED)

        if successes.has_grown() or has_progressed:  # the other system is responding, so reset its backoff
            self._decisions[identity] = previous._replace(outages=0)
            self._end_outage(now_s)

        decision, is_deferred_skip = self._next_step(failure)
        self._decisions[identity] = decision
        if is_deferred_skip:
            self._given_up[identity] = failure.error

        is_outage = decision.action is Action.WAIT
        if is_outage:
            self._backoff.fail(self._backoff_round, now_s)
        else:  # an earlier response may have caused the failure
            successes.results.pop(identity, None)

        before = self._recoveries.pop(task_id, None)
        sizes = before.sizes if before else BatchSizes(maxsize)
        sizes.shrink(single_batches=min(discarded, _SINGLE_RECORDS_MAX))
        self._recoveries[task_id] = _Recovery(now_s + decision.delay_ms / 1000, is_outage, sizes)
        if not isinstance(failure.error, SkippedByOperator):
            self.held.add(task_id)

        self._check_invariants()
        return decision

    def given_up(self, work: Work) -> Exception | None:
        """Return the error to report if `work` must be skipped, or None otherwise.

        Such work is skipped without calling its steps again.
        """
        if self.requests.skips and not isinstance(work, StepWork) and self.requests.is_skipped(work):
            return self._given_up.setdefault(identity_of(work), SkippedByOperator())
        return self._given_up.get(identity_of(work)) if self._given_up else None

    def skip(self, task_id: str | None, identity: Identity) -> None:
        """Skip a record at an operator's request, and end its task's backoff."""
        self._given_up.setdefault(identity, SkippedByOperator())
        self.held -= {task_id}

    def end_back_offs(self, may_start: Callable[[str], bool], now_s: float) -> None:
        """Release the tasks whose retry delay has passed.

        During an outage, only one task is released per backoff interval.
        """
        for task_id, recovery in self._recoveries.items():
            if task_id not in self.held or now_s < recovery.retry_at_s or not may_start(task_id):
                continue
            if recovery.is_outage:
                if now_s < self._backoff.next_try_s:
                    continue
                self._backoff_round = self._backoff.start(now_s)
            self.held.remove(task_id)

    def records_max(self, task_id: str) -> int:
        """Return the maximum number of records that a task may process in one transaction."""
        return self._recoveries[task_id].sizes.size if task_id in self._recoveries else maxsize

    def commit(self, task_id: str, records: int, now_s: float) -> None:
        """Called when a transaction containing `records` records from a task commits."""
        if (recovery := self._recoveries.get(task_id)) is None:
            return

        assert task_id not in self.held, "a task doesn't commit work while it is backing off"
        if recovery.is_outage:
            recovery.is_outage = False
            self._end_outage(now_s)
        recovery.sizes.grow(records)

    def _end_outage(self, now_s: float) -> None:
        self._backoff.end()
        self._backoff_round = self._backoff.start(now_s)

    def keep_only(self, is_unfinished: Callable[[Position], bool], assigned: Container[str]) -> None:
        """Forget finished records, and tasks that have moved to another process."""
        self._decisions = {
            id_: decision for id_, decision in self._decisions.items() if is_unfinished(id_[0])
        }
        self._given_up = {id_: error for id_, error in self._given_up.items() if is_unfinished(id_[0])}
        for position in [position for position in self.successes if not is_unfinished(position)]:
            del self.successes[position]
        self._recoveries = {id_: recovery for id_, recovery in self._recoveries.items() if id_ in assigned}
        self.held &= self._recoveries.keys()
        self._check_invariants()

    def _check_invariants(self) -> None:
        assert self.held <= self._recoveries.keys(), (
            "each task that backs off has a time for its next attempt"
        )
        failed = {position for position, _, _ in self._decisions}
        assert failed <= self.successes.keys(), "the attempts and the successes at a position end together"


async def retry_during_outages(work: Callable[[], Awaitable[None]]) -> None:
    """Retry background work for as long as it fails because the brokers are unavailable."""
    while True:
        with suppress(CallTimedOut):  # the call already backed off, and the client logged the outage
            return await work()


class RegistryWait:
    """Keeps retrying an operation while the schema registry is unavailable."""

    def __init__(self) -> None:
        self.reason = ""
        """A description of what is waiting, or an empty string if nothing is."""

    async def retry_until_available(self, work: Callable[[], Result], waiter: str) -> Result:
        """Run `work` until it succeeds. `waiter` describes it in `reason` and in the log."""
        decision = NOT_FAILED
        while True:
            try:
                result = work()
            except RegistryError as error:
                if not error.is_temporary:
                    raise
                self.reason = f"{waiter} is waiting for the schema registry."
                _log.warning("%s %s", self.reason, error)
            else:
                self.reason = ""
                return result
            decision = outage_decision(decision)
            await asyncio.sleep(decision.delay_ms / 1000)
