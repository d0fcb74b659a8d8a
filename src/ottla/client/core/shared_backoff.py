"""The back-off of an outage, which all records of a reader share."""

from ottla.client.core.failure_policy import OUTAGE_BACKOFF


class SharedBackoff:
    """Slows a reader down while each call ends in an outage, so that the other system is not flooded.

    While the back-off is active, the reader starts one call after each pause, for the next key or partition.
    Any other outcome ends it. So a record that always fails does not hold up the other records.
    All times are monotonic seconds.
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
        """Called when a call starts. Returns the value for `fail`."""
        if self.is_active:
            self._pause(now_s)
        return self._round

    def fail(self, started: int, now_s: float) -> None:
        """Called when a call has ended in an outage. Calls that ran at the same time count once."""
        if started == self._round:
            self._round += 1
            self._pauses += 1
            self._pause(now_s)

    def end(self) -> None:
        """Called when a call has any other outcome."""
        self._pauses = 0
        self.next_try_s = 0.0

    def _pause(self, now_s: float) -> None:
        self.next_try_s = now_s + OUTAGE_BACKOFF.without_jitter_ms(self._pauses) / 1000
