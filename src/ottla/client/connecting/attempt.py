"""Tracks the attempts of a call, and reports a timeout the way Kafka's clients do."""

from ottla.protocol.errors import KafkaError


class CallTimedOut(KafkaError, TimeoutError):
    """A call timed out, even after retries. The message is the same as in Kafka's clients.

    Java: `TimeoutException`.
    """

    _sent_call: str | None = None


def unanswered(call_name: str, message: str) -> CallTimedOut:
    """Return the error for a call that reached a broker."""
    error = CallTimedOut(message)
    error._sent_call = call_name  # noqa: SLF001  # not part of the public class
    return error


def unanswered_call(error: Exception) -> str | None:
    """Return the name of the call that timed out, unless no broker could be reached."""
    return error._sent_call if isinstance(error, CallTimedOut) else None  # noqa: SLF001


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
        return unanswered(
            name,
            f"Call(callName={name}, deadlineMs={deadline_ms}, tries={self.tries}, nextAllowedTryMs=0) "
            f"timed out at {deadline_ms} after {self.tries} attempt(s)",
        )
