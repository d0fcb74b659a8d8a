"""The dead-letter format shared by consumers, share groups, Streams and Connect.

A dead letter carries the key, value and headers of the record that failed. These are followed by Kafka's
headers for the origin and the error (KIP-298, KIP-1034, KIP-1191), and finally by Ottla's headers for the
details that Kafka doesn't record.
"""

import re
from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Final, Literal, NamedTuple

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.spring_headers import spring_context
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header

CONNECT: Final = "__connect.errors."
STREAMS: Final = "__streams.errors."
BROKER: Final = "__dlq.errors."
SINK_GROUP_PREFIX: Final = "connect-"
_OWN: Final = "__ottla.errors."
_COUNT: Final = f"{_OWN}headers"
"""The final header, which holds the number of original headers. The count is needed because original headers
might look like dead-letter headers."""
_TEXT_BYTES_MAX: Final = 2_000
"""The maximum size of each added header, chosen so that a dead letter without content fits in any topic."""
_RESPONSE: Final = f"{_OWN}response"
_RESPONSE_BYTES_MAX: Final = 2**19


class ReplayObstacle(StrEnum):
    """The reason that a dead letter can't be replayed."""

    NO_READER = "no-reader"
    NO_CONTENT = "no-content"
    ORIGINAL_GONE = "original-gone"
    UNPARSED = "unparsed"
    STORES_OFFSETS = "stores-offsets"
    NO_INPUT = "no-input"
    PARTLY_PROCESSED = "partly-processed"
    NOT_ACCEPTED = "not-accepted"
    TABLE = "table"
    UNREADABLE = "unreadable"
    OTHER_TOPIC = "other-topic"


class LetterId(NamedTuple):
    """The position of a dead letter in its dead-letter topic."""

    partition: int
    offset: int

    def __str__(self) -> str:
        return f"{self.partition}@{self.offset}"

    @classmethod
    def parse(cls, text: str) -> "LetterId | None":
        """Parse `PARTITION@OFFSET`, or return None if the string isn't in that format."""
        match = re.fullmatch(r"(\d{1,9})@(\d{1,18})", text)
        return cls(int(match[1]), int(match[2])) if match else None


def reader_name(kind: Literal["group", "share-group", "streams", "sink", "source"], name: str) -> str:
    """Return the name to which replays are addressed, such as `group:billing`."""
    return f"{kind}:{name}"


def group_of(reader: str) -> str:
    """Return a reader's group id."""
    kind, _, name = reader.partition(":")
    return SINK_GROUP_PREFIX + name if kind == "sink" else name


def letter_headers(
    original: Sequence[Header] | None,
    prefix: str,
    context: Mapping[str, object],
    *,
    reader: str | None,
    attempts: int,
    now_ms: int,
    timestamp_ms: int | None,
    obstacle: ReplayObstacle | None = None,
    is_key_added: bool = False,
    response_code: str | None = None,
    response: bytes | None = None,
) -> list[Header]:
    """Build the complete list of headers for a dead letter, omitting any whose value is None.

    Args:
        original: The headers of the failed record, or None if the dead letter omits the record's content.
        prefix: The prefix of Kafka's headers: CONNECT or STREAMS.
        context: Kafka's headers, without their prefix.
        timestamp_ms: The timestamp of the failed record.
        is_key_added: Whether a key was added to a null-keyed record, so that a compacted topic accepts it.
        response: The response with which a sink's destination rejected the record.
    """
    response_bytes_max = _TEXT_BYTES_MAX if original is None else _RESPONSE_BYTES_MAX
    added = {
        **{prefix + name: value for name, value in context.items()},
        f"{_OWN}reader": reader,
        f"{_OWN}attempts": attempts,
        f"{_OWN}time": now_ms,
        f"{_OWN}timestamp": timestamp_ms,
        f"{_OWN}obstacle": obstacle,
        f"{_OWN}content.omitted": "true" if original is None else None,
        f"{_OWN}key.added": "true" if is_key_added else None,
        f"{_RESPONSE}.code": response_code,
        _COUNT: len(original or ()),
    }

    return [
        *(original or ()),
        *([(_RESPONSE, response[:response_bytes_max])] if response else ()),
        *(
            (name, str(value).encode(errors="backslashreplace")[:_TEXT_BYTES_MAX])
            for name, value in added.items()
            if value is not None
        ),
    ]


def origin_of(record: RawRecord) -> dict[str, object]:
    """Return Kafka's origin headers for a consumed record, without their prefix."""
    return {"topic": record.topic, "partition": record.partition, "offset": record.offset}


class DeadLetter:
    """A dead letter written by Ottla, Apache Kafka or Spring. Any of its headers may be missing."""

    def __init__(self, stored: RawRecord) -> None:
        self.stored = stored
        self.id = LetterId(stored.partition, stored.offset)
        last_name, last_value = stored.headers[-1] if stored.headers else ("", None)
        self._is_own = last_name == _COUNT
        self.is_from_broker = last_name.startswith(BROKER)

        count = (_number(_text(last_value)) or 0) if self._is_own else 0
        self.original_headers = stored.headers[:count]
        self.context = {
            name.partition(".errors.")[2]: _text(value)
            for name, value in stored.headers[count:]
            if name.startswith((CONNECT, STREAMS, BROKER, _OWN))
        }
        """The headers that describe the failure, without their prefixes."""
        if not self.context:
            self.context = {name: _text(value) for name, value in spring_context(stored.headers).items()}

    def number(self, name: str) -> int | None:
        """Return an entry of `context` as a number, or None if it is missing, negative or invalid."""
        return _number(self.context.get(name, ""))

    @property
    def reader(self) -> str:
        """The `reader_name` of the reader that failed, or an empty string if it is unknown."""
        if self.is_from_broker:
            return reader_name("share-group", self.context.get("group", ""))
        if self._is_own:
            return self.context.get("reader", "")
        if group := self.context.get("consumer.group"):
            return reader_name("group", group)
        connector = self.context.get("connector.name")
        return reader_name("sink", connector) if connector else ""

    @property
    def origin(self) -> TopicPartition:
        """The partition that the record was read from, or that a source tried to write it to.

        The partition number is -1 if it is unknown.
        """
        partition = self.number("partition")
        return TopicPartition(self.context.get("topic", ""), -1 if partition is None else partition)

    @property
    def failed_at_ms(self) -> int:
        return self.number("time") or self.stored.timestamp

    @property
    def attempts(self) -> int | None:
        return self.number("attempts") or self.number("delivery.count")

    @property
    def error_class(self) -> str:
        name = self.context.get("exception.class.name") or self.context.get("exception", "")
        return name.partition(":")[0].rpartition(".")[2]  # Java may append the message

    @property
    def message(self) -> str:
        """The error message, which may quote the record's content."""
        return self.context.get("exception.message") or self.context.get("message", "")

    @property
    def response_code(self) -> str:
        """The receiver's response code, such as `AE` or `422`.

        Any other text is dropped, so the result never needs masking.
        """
        code = self.context.get("response.code", "")
        return code if re.fullmatch("[A-Z]{2}|[0-9]{3}", code) else ""

    @property
    def response(self) -> str:
        """The start of the receiver's response, which may quote the record's content."""
        return self.context.get("response", "")

    @property
    def has_content(self) -> bool:
        """Whether the dead letter includes the original record's key and value."""
        if self.is_from_broker:
            return self.stored.key is not None or self.stored.value is not None
        return "content.omitted" not in self.context

    @property
    def obstacle(self) -> ReplayObstacle | None:
        """The reason that a replay is impossible, if one is evident from the dead letter alone."""
        if not (self.reader and (self._is_own or self.is_from_broker)):
            return ReplayObstacle.NO_READER
        return next(
            (obstacle for obstacle in ReplayObstacle if obstacle == self.context.get("obstacle")), None
        )

    def original_record(self) -> RawRecord:
        """Reconstruct the failed record from the dead letter, using -1 for any unknown number."""
        offset = self.number("offset")
        timestamp = self.stored.timestamp if self.is_from_broker else self.number("timestamp")
        return ConsumerRecord(
            *self.origin,
            offset=-1 if offset is None else offset,
            timestamp=-1 if timestamp is None else timestamp,
            key=None if "key.added" in self.context else self.stored.key,
            value=self.stored.value,
            headers=self.original_headers,
        )


def _text(data: bytes | None) -> str:
    return (data or b"")[:_TEXT_BYTES_MAX].decode(errors="replace")


def _number(text: str) -> int | None:
    return int(text) if text.isdecimal() and len(text) < 19 else None
