"""Applies the clients' failure policy to steps: wait during an outage, and retry other errors.

All keys of a task share its stores and its stream time, so no record may overtake one that waits. The process
therefore aborts its transaction, waits, and continues from its last commit.
"""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.dead_letter import earlier_attempts
from ottla.client.core.failure_policy import NOT_FAILED, Action, Decision, FailurePolicy
from ottla.protocol.ids import TopicPartition
from ottla.streams.topology.failures import Failure, place_of


class Retries:
    """The attempts of the failed records whose offsets are not committed yet."""

    def __init__(self, policy: FailurePolicy) -> None:
        self._policy = policy
        self._decisions: dict[tuple[TopicPartition, int], Decision] = {}
        self.outage = ""
        """Describes the outage that the process waits for. Empty if there is none."""

    def decide(self, failure: Failure) -> Decision:
        """Return what to do after a failure. This does not count as an attempt."""
        previous = self._decisions.get(_position(failure), NOT_FAILED)
        # Timers and replayed dead letters have no input offset under which attempts could be counted.
        is_input = failure.record.offset >= 0 and not earlier_attempts(failure.record)
        return self._policy.decide(
            failure.error, previous, is_permanent=not is_input or failure.kind != "processing"
        )

    def count_attempt(self, failure: Failure) -> Decision:
        """Count a failure that has aborted the transaction, and return what to do."""
        decision = self._decisions[_position(failure)] = self.decide(failure)
        is_outage = decision.action is Action.WAIT
        self.outage = f"{type(failure.error).__name__} at {place_of(failure.record)}" if is_outage else ""
        return decision

    def forget_finished(self, committed: Mapping[TopicPartition, int]) -> None:
        """Forget the records that are committed or revoked, given the offsets of all local tasks."""
        self._decisions = {
            (partition, offset): decision
            for (partition, offset), decision in self._decisions.items()
            if partition in committed and offset >= committed[partition]
        }
        if not self._decisions:
            self.outage = ""


async def outlast_outages(work: Callable[[], Awaitable[None]]) -> None:
    """Repeat background work for as long as it fails because the brokers are unavailable."""
    while True:
        with suppress(CallTimedOut):  # the call has backed off, and the client has logged the outage
            return await work()


def _position(failure: Failure) -> tuple[TopicPartition, int]:
    return TopicPartition(failure.record.topic, failure.record.partition), failure.record.offset
