"""Detects results that a topic would reject, early enough to skip their input record."""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from ottla.client.core.admin.configs import ConfigEntry
from ottla.client.core.producer.batch import record_size
from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.records.records import Header
from ottla.streams.state.stores.segments import TIME_MAX

REFUSED_RECORD: Final = frozenset(
    {ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.INVALID_TIMESTAMP, ErrorCode.INVALID_RECORD}
)
"""The errors that a broker returns for a record that violates its topic's limits."""
_OVERHEAD_BYTES_MAX: Final = HEADER_SIZE + 32
"""The maximum overhead that a batch adds to the key and value of a single record without headers."""


class Limits(NamedTuple):
    """The limits that a topic imposes on its records."""

    batch_bytes_max: int
    before_ms_max: int = TIME_MAX
    after_ms_max: int = TIME_MAX
    needs_key: bool = False
    is_missing: bool = False

    def violation(
        self, key: bytes | None, value: bytes | None, timestamp: int, headers: Sequence[Header], now_ms: int
    ) -> str | None:
        """Return the reason why the topic would reject a record, or None if it wouldn't."""
        if self.is_missing:
            return (
                "can't be written, because the topic does not exist or the application is not authorized to "
                "use it"
            )

        may_be_large = (
            headers or len(key or b"") + len(value or b"") + _OVERHEAD_BYTES_MAX > self.batch_bytes_max
        )
        if may_be_large and HEADER_SIZE + record_size(key, value, headers) > self.batch_bytes_max:
            return f"is larger than {self.batch_bytes_max} bytes"

        if timestamp - now_ms > self.after_ms_max:
            return f"has the timestamp {timestamp}, later than message.timestamp.after.max.ms allows"
        if now_ms - timestamp > self.before_ms_max:
            return f"has the timestamp {timestamp}, earlier than message.timestamp.before.max.ms allows"
        if key is None and self.needs_key:
            return "has no key, but the topic is compacted"
        return None


def configured_limits(entries: Iterable[ConfigEntry], max_request_size: int) -> Limits:
    """Return the limits given by a topic's config `entries` and the producer's `max_request_size`."""
    config = {entry.name: entry.value or "" for entry in entries}
    limits = Limits(
        batch_bytes_max=min(int(config["max.message.bytes"]), max_request_size),
        needs_key="compact" in config["cleanup.policy"],
    )

    if config["message.timestamp.type"] == "LogAppendTime":
        return limits
    return limits._replace(
        before_ms_max=int(config["message.timestamp.before.max.ms"]),
        after_ms_max=int(config["message.timestamp.after.max.ms"]),
    )
