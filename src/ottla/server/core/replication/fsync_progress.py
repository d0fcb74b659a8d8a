"""Decides whether a broker's disk has stopped completing fsyncs."""

from ottla.protocol.ids import TopicPartition


class FsyncProgress:
    """Tracks the fsyncs that are holding up acknowledgements, across all of a broker's logs.

    This counts checks rather than elapsed time, so that if the process is paused, completed fsyncs get a
    chance to report back before the disk is declared stalled.
    """

    __slots__ = ("_stalled_checks", "awaited", "has_progressed")

    def __init__(self) -> None:
        self.awaited: dict[TopicPartition, None] = {}
        """Partitions led by this broker, including all those whose acknowledgements await an fsync."""
        self.has_progressed = False
        """Whether any log, leader or follower, has completed an fsync since the last check."""
        self._stalled_checks = 0

    def check(self, still_awaited: list[TopicPartition]) -> int:
        """Return how many checks in a row found acknowledgements waiting and no fsync completed."""
        is_stalled = bool(still_awaited) and not self.has_progressed
        self._stalled_checks = self._stalled_checks + 1 if is_stalled else 0
        self.awaited = dict.fromkeys(still_awaited)
        self.has_progressed = False
        return self._stalled_checks
