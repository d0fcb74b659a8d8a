"""Applies the clients' failure policy to steps: wait during an outage, and retry other errors.

All keys of a task share its stores and its stream time, so no record may overtake one that waits. The task
backs off, and the other tasks go on. If an asynchronous call has failed and the task has nothing else to
commit, the task then repeats only that call. Otherwise it discards its work since the last commit, and
continues from that commit record by record. Timers and held-back results have attempts like input records.

A failure has one of four results:

1. An outage: the task backs off, and the work uses up no attempt.
2. Another error, with attempts left: the task backs off for the next retry delay.
3. No attempt is left: the work is skipped in the same transaction, or the application fails.
4. As 3, but the call was overdue or an operator has ended it, so its transaction may have timed out. The skip
   is deferred: the task starts again, and `given_up` then makes it skip the work without a call.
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
    wait_for_outage,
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
"""How many discarded records get a transaction each. Quick steps process thousands in one transaction."""
_log = logging.getLogger("ottla.streams")

Result = TypeVar("Result")


@dataclass(slots=True)
class _Recovery:
    """The back-off of a task that has failed, and the size of its next transaction."""

    retry_at_s: float
    is_outage: bool
    sizes: BatchSizes


class _NextStep(NamedTuple):
    """The decision after a failure, and whether its retry only serves to skip the work (result 4)."""

    decision: Decision
    is_deferred_skip: bool = False


class Retries:
    """The attempts of the failed records, and the back-off of their tasks. Times are monotonic seconds."""

    def __init__(self, policy: FailurePolicy, *, can_skip: bool) -> None:
        self._policy = policy
        self._can_skip = can_skip
        self.requests = OperatorRequests()
        self._decisions: dict[Identity, Decision] = {}
        """The history of all unfinished work that has failed. Each position is also in `successes`."""
        self._given_up: dict[Identity, Exception] = {}
        """The work to skip when its task reaches it again, with the error for its dead letter."""
        self.successes: dict[Position, CompletedCalls] = {}
        """For each position at which a task has failed. The tasks read and fill them."""
        self._recoveries: dict[str, _Recovery] = {}
        """By task id, the oldest failure first."""
        self._backoff = SharedBackoff()
        self._backoff_round = 0
        self.held: set[str] = set()
        """The ids of the tasks that back off. Each is in `_recoveries`, which says for how long."""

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
            return _NextStep(wait_for_outage(previous))
        if isinstance(error, HandlerTimedOut | SkippedByOperator) and not is_given_up:
            return _NextStep(previous._replace(action=Action.RETRY, delay_ms=0), is_deferred_skip=True)
        return _NextStep(decision)

    def give_up(self, failure: Failure) -> bool:
        """Return whether a record has no attempt left."""
        work, error = failure
        is_given_up = self.decide(failure).action is Action.GIVE_UP
        if is_given_up and isinstance(work, HeldResult) and position_of(work) in self.successes:
            self._given_up.setdefault(identity_of(work), error)  # a later result may need more attempts
        return is_given_up

    def count_attempt(
        self, task_id: str, failure: Failure, discarded: int, now_s: float, *, has_progressed: bool
    ) -> Decision:
        """Count a failure after which a task has `discarded` this number of records. Returns what to do.

        `has_progressed` says that other calls of the same attempt have succeeded for the first time.
        """
        identity = identity_of(failure.work)
        successes = self.successes.setdefault(position_of(failure.work), CompletedCalls())
        previous = self._decisions.get(identity, NOT_FAILED)
        if successes.has_grown() or has_progressed:  # the other system responds, so its back-off starts again
            self._decisions[identity] = previous._replace(outages=0)
            self._end_outage(now_s)
        decision, is_deferred_skip = self._next_step(failure)
        self._decisions[identity] = decision
        if is_deferred_skip:
            self._given_up[identity] = failure.error
        is_outage = decision.action is Action.WAIT
        if is_outage:
            self._backoff.fail(self._backoff_round, now_s)
        else:  # an earlier response may be the cause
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
        """Return the error with which work must be skipped, without another call of its steps."""
        if self.requests.skips and not isinstance(work, StepWork) and self.requests.is_skipped(work):
            return self._given_up.setdefault(identity_of(work), SkippedByOperator())
        return self._given_up.get(identity_of(work)) if self._given_up else None

    def skip(self, task_id: str | None, identity: Identity) -> None:
        """Give up a record at the request of an operator, and end the back-off of its task."""
        self._given_up.setdefault(identity, SkippedByOperator())
        self.held -= {task_id}

    def end_back_offs(self, may_start: Callable[[str], bool], now_s: float) -> None:
        """Release the tasks whose delay has passed. In an outage, release only one after each pause."""
        for task_id, recovery in self._recoveries.items():
            if task_id not in self.held or now_s < recovery.retry_at_s or not may_start(task_id):
                continue
            if recovery.is_outage:
                if now_s < self._backoff.next_try_s:
                    continue
                self._backoff_round = self._backoff.start(now_s)
            self.held.remove(task_id)

    def records_max(self, task_id: str) -> int:
        """Return how many records of a task one transaction may have."""
        return self._recoveries[task_id].sizes.size if task_id in self._recoveries else maxsize

    def commit(self, task_id: str, records: int, now_s: float) -> None:
        """Called when a transaction with this number of records of a task is committed."""
        if (recovery := self._recoveries.get(task_id)) is None:
            return
        assert task_id not in self.held, "a task that backs off commits no work"
        if recovery.is_outage:
            recovery.is_outage = False
            self._end_outage(now_s)
        recovery.sizes.grow(records)

    def _end_outage(self, now_s: float) -> None:
        self._backoff.end()
        self._backoff_round = self._backoff.start(now_s)

    def keep_only(self, is_unfinished: Callable[[Position], bool], assigned: Container[str]) -> None:
        """Forget the records that are finished, and the tasks that have moved."""
        self._decisions = {id_: known for id_, known in self._decisions.items() if is_unfinished(id_[0])}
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
    """Repeat background work for as long as it fails because the brokers are unavailable."""
    while True:
        with suppress(CallTimedOut):  # the call has backed off, and the client has logged the outage
            return await work()


class RegistryWait:
    """Repeats work for as long as the schema registry is unavailable."""

    def __init__(self) -> None:
        self.reason = ""
        """Says what waits. Empty if nothing does."""

    async def outlast(self, work: Callable[[], Result], waiter: str) -> Result:
        """Return the result of `work`. `waiter` names it in `reason` and in the log."""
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
            decision = wait_for_outage(decision)
            await asyncio.sleep(decision.delay_ms / 1000)
