"""A back-off that all of a reader's records share during an outage."""

from ottla.client.core.failure_policy import OUTAGE_BACKOFF


class SharedBackoff:
    """Slows a reader down while every call is hitting an outage, to avoid flooding the other system.

    While the back-off is active, the reader starts a single call after each pause, moving on to the next key
    or partition each time. Any call that doesn't hit an outage ends the back-off, so one record that always
    fails can't block the rest. All times are in seconds on a monotonic clock.
    """

    def __init__(self) -> None:
        self.next_try_s = 0.0
        """No call may start before this time."""
        self._pauses = 0
        self._round = 0

    @property
    def is_active(self) -> bool:
        return self._pauses > 0

    def start(self, now_s: float) -> int:
        """Note that a call is starting, and return a token to pass to `fail`."""
        if self.is_active:
            self._pause(now_s)
        return self._round

    def fail(self, started: int, now_s: float) -> None:
        """Called when a call hits an outage. Concurrent calls only count once."""
        if started == self._round:
            self._round += 1
            self._pauses += 1
            self._pause(now_s)

    def end(self) -> None:
        """End the back-off, because a call finished without hitting an outage."""
        self._pauses = 0
        self.next_try_s = 0.0

    def _pause(self, now_s: float) -> None:
        self.next_try_s = now_s + OUTAGE_BACKOFF.without_jitter_ms(self._pauses) / 1000
