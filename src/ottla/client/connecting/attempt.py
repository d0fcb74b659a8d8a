"""Tracks the attempts of a call, and reports a timeout the way Kafka's clients do."""

from ottla.protocol.errors import KafkaError


class CallTimedOut(KafkaError, TimeoutError):
    """A call timed out, even after retries. The message is the same as in Kafka's clients.

    Java: `TimeoutException`.
    """


class Attempt:
    """The retry state of one call. Times are in seconds on the event loop's clock."""

    def __init__(self, deadline_s: float) -> None:
        self.deadline_s = deadline_s
        self.tries = 0
        self.failed = 0

    def timeout_error(self, name: str) -> CallTimedOut:
        if not self.tries:
            return CallTimedOut(f"Timed out waiting for a node assignment. Call: {name}")
        deadline_ms = int(self.deadline_s * 1000)
        return CallTimedOut(
            f"Call(callName={name}, deadlineMs={deadline_ms}, tries={self.tries}, nextAllowedTryMs=0) "
            f"timed out at {deadline_ms} after {self.tries} attempt(s)"
        )
