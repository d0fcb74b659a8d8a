"""Stream-stream joins, which match records with the same key and nearby timestamps."""

from dataclasses import dataclass
from typing import Any

from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.unmatched import TimestampedKey, UnmatchedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.user_function import UserFunction


def join_and_store(store_name: str) -> ProcessorFactory:
    """Join each record and then store it, so that later records from the other stream can find it."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        store: WindowStore[Any, Any] = context.store(store_name)

        def process(key: Any, value: Any, timestamp: int) -> None:
            forward(key, value, timestamp)
            if key is not None:
                store.put(key, value, timestamp, timestamp)

        return process

    return start


@dataclass(frozen=True)
class StreamJoin:
    """The definition of a stream-stream join, from which both sides are built."""

    name: str
    """The name of the store that holds the left stream's records."""
    function: UserFunction
    before_ms: int
    """The maximum time by which a matching right record may precede the left record."""
    after_ms: int
    """The maximum time by which a matching right record may follow the left record."""
    grace_ms: int
    unmatched: str | None
    """The store for records without a match. Only left and outer joins have one."""

    def side(self, others: str, *, is_left: bool, keeps_unmatched: bool) -> ProcessorFactory:
        """Return the step for one stream. `others` names the store that holds the other stream's records.

        With `keeps_unmatched`, a record without a match is joined with None once its join window has closed.
        """

        def start(context: ProcessorContext) -> RecordHandler:
            join = _Side(context, self, others, is_left=is_left, keeps_unmatched=keeps_unmatched).process
            after_ms = self.after_ms if is_left else self.before_ms
            return self._with_late_detection(context, join, after_ms) if context.wants_late else join

        return start

    def _with_late_detection(
        self, context: ProcessorContext, join: RecordHandler, after_ms: int
    ) -> RecordHandler:
        """Wrap `join` so that it detects late records.

        A record is late if its window has closed, in which case its matches may have expired.
        """
        latest = context.saved_time(f"{self.name}/latest")
        open_ms = max(after_ms, 0) + self.grace_ms

        def process(key: Any, value: Any, timestamp: int) -> None:
            latest.ms = max(latest.ms, timestamp)
            if timestamp + open_ms < latest.ms:
                context.pass_late(key, value, timestamp)
            join(key, value, timestamp)

        return process


class _Side:
    """One side of a join, which matches its own stream's records against the other stream's."""

    def __init__(
        self,
        context: ProcessorContext,
        join: StreamJoin,
        others: str,
        *,
        is_left: bool,
        keeps_unmatched: bool,
    ) -> None:
        self._forward = context.forward
        self._join = join
        self._is_left = is_left
        self._keeps_unmatched = keeps_unmatched
        self._before_ms, self._after_ms = (
            (join.before_ms, join.after_ms) if is_left else (join.after_ms, join.before_ms)
        )
        self._context = context
        self._function, self._takes_key = join.function
        self._others: WindowStore[Any, Any] = context.store(others)

        self._unmatched: UnmatchedStore[Any] | None = None
        if join.unmatched is not None:
            self._unmatched = context.store(join.unmatched)
            self._latest = context.saved_time(f"{join.unmatched}/latest")
            """The latest timestamp seen on either stream."""
            self._earliest = context.saved_time(f"{join.unmatched}/earliest")
            """The timestamp of the unmatched record that expires next, or TIME_MAX if there is none."""
            if self._earliest.ms == TIME_MAX and any(self._unmatched.items()):
                self._earliest.ms = -1  # these records came from Java, which doesn't track this time
            self._release = context.isolate(self._forward_unmatched)

    def process(self, key: Any, value: Any, timestamp: int) -> None:
        unmatched = self._unmatched
        if unmatched is not None:
            self._latest.ms = max(self._latest.ms, timestamp)

        if value is None:
            self._context.drop()
            return
        if key is None:
            if self._keeps_unmatched:
                self._forward(None, self._combine(key, value, None), timestamp)
            else:
                self._context.drop()
            return

        if unmatched is not None and timestamp == self._latest.ms:
            self._forward_expired(unmatched, timestamp)

        last_ms = max(0, timestamp + self._after_ms)
        matches = list(self._others.fetch(key, timestamp - self._before_ms, last_ms))
        for other_ms, other in matches:
            if unmatched is not None:
                unmatched.remove(TimestampedKey(other_ms, not self._is_left, key), timestamp)
            self._forward(key, self._combine(key, value, other.value), max(timestamp, other_ms))

        if matches or not self._keeps_unmatched or unmatched is None:
            return
        if last_ms < self._latest.ms:
            self._forward(key, self._combine(key, value, None), timestamp)
        else:
            self._earliest.ms = min(self._earliest.ms, timestamp)
            unmatched.add(TimestampedKey(timestamp, self._is_left, key), value, timestamp)

    def _forward_expired(self, unmatched: UnmatchedStore[Any], now_ms: int) -> None:
        """Forward the records of both streams that can no longer find a match."""
        if self._earliest.ms + self._after_ms + self._join.grace_ms >= self._latest.ms:
            return

        self._earliest.ms = TIME_MAX
        waiting: set[bool] = set()
        for record, values in unmatched.items():
            # Like Kafka Streams, stop once both streams have a record that can still find a match.
            self._earliest.ms = record.timestamp
            if len(waiting) == 2:
                return
            after_ms = self._join.after_ms if record.is_left else self._join.before_ms
            if record.timestamp + after_ms + self._join.grace_ms >= self._latest.ms:
                waiting.add(record.is_left)
                continue
            for value in values:
                self._release(record.key, value, record)
            unmatched.remove_encoded(record, now_ms)

    def _forward_unmatched(self, key_bytes: bytes, value_bytes: bytes, record: TimestampedKey[bytes]) -> None:
        assert self._unmatched is not None, "only left and outer joins have unmatched records"
        key, value = self._unmatched.decode(key_bytes, value_bytes, is_left=record.is_left)
        left, right = (value, None) if record.is_left else (None, value)
        joined = self._function(key, left, right) if self._takes_key else self._function(left, right)
        self._forward(key, joined, record.timestamp)

    def _combine(self, key: Any, value: Any, other: Any) -> Any:
        left, right = (value, other) if self._is_left else (other, value)
        return self._function(key, left, right) if self._takes_key else self._function(left, right)
