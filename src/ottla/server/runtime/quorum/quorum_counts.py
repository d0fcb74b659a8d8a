"""Counts the metadata log's records, and times their commits (Kafka's `KafkaRaftMetrics`)."""

from collections import deque


class QuorumCounts:
    """Record and commit totals since the node started."""

    def __init__(self) -> None:
        self.appended_records = 0
        """Records that this node wrote as the leader."""
        self.fetched_records = 0
        self.commits = self.commit_time_ms = 0
        self._uncommitted: deque[tuple[int, int]] = deque()
        """The end offset and monotonic time of each append that this leader has yet to commit."""

    def count_append(self, records: int, end_offset: int, now_ms: int, *, is_leader: bool) -> None:
        if is_leader:
            self.appended_records += records
            self._uncommitted.append((end_offset, now_ms))
        else:
            self.fetched_records += records

    def count_commit(self, high_watermark: int, now_ms: int) -> None:
        while self._uncommitted and self._uncommitted[0][0] <= high_watermark:
            self.commits += 1
            self.commit_time_ms += now_ms - self._uncommitted.popleft()[1]

    def forget_uncommitted(self) -> None:
        """Stop timing uncommitted appends when leadership ends, because a new leader may overwrite them."""
        self._uncommitted.clear()
