"""Decides whether a broker's disk has stopped completing fsyncs."""

from ottla.protocol.ids import TopicPartition


class FsyncProgress:
    """The fsyncs that acknowledgements wait for, in all logs of one broker.

    It counts checks, not time. After a pause of the process, finished fsyncs thus report before it decides.
    """

    __slots__ = ("_stalled_checks", "awaited", "has_progressed")

    def __init__(self) -> None:
        self.awaited: dict[TopicPartition, None] = {}
        """Includes each partition that this broker leads, and whose acknowledgements wait for an fsync."""
        self.has_progressed = False
        """Whether a leader's or a follower's log has completed an fsync since the last check."""
        self._stalled_checks = 0

    def check(self, still_awaited: list[TopicPartition]) -> int:
        """Return for how many checks in a row acknowledgements have waited, and no fsync has completed."""
        is_stalled = bool(still_awaited) and not self.has_progressed
        self._stalled_checks = self._stalled_checks + 1 if is_stalled else 0
        self.awaited = dict.fromkeys(still_awaited)
        self.has_progressed = False
        return self._stalled_checks
