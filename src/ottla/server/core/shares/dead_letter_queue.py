"""Validates a share group's dead-letter topic, and builds the records for it (KIP-1191)."""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.records.records import Header, Record
from ottla.server.core.shares.share_partition import DeadLetters

ENABLE: Final = "errors.deadletterqueue.group.enable"
"""The topic setting that allows a topic to be used as a dead-letter queue."""
_RECORD_OVERHEAD: Final = 32
"""An upper bound on a record's encoded size, excluding its key, value and headers."""
_HEADER_OVERHEAD: Final = 10


class DeadLetterTopic(NamedTuple):
    """The topic that a group has configured as its dead-letter queue."""

    name: str
    exists: bool
    is_enabled: bool
    """Whether the topic's configuration allows it to receive dead letters."""


class Original(NamedTuple):
    """The parts of the original record that are copied into its dead letter."""

    key: bytes | None
    value: bytes | None


def refusal(group_id: str, topic: DeadLetterTopic, prefix: str, *, creates_topics: bool) -> str | None:
    """Return the reason why a topic can't be the group's dead-letter queue, or None if it can.

    The topic's name must start with `prefix`. `creates_topics` is whether the broker may create the topic
    automatically.
    """
    name = topic.name
    if not name:
        return f"Configured DLQ topic name in share group: {group_id} is empty."
    if name.startswith("__"):
        return f"Configured DLQ topic name in share group: {group_id} cannot start with __, topic: {name}."
    if topic.exists and not topic.is_enabled:
        return f"DLQ is not enabled on configured DLQ topic for share group: {group_id}, topic: {name}."
    if not topic.exists and not creates_topics:
        return (
            "DLQ topic does not exist and auto create is disabled on cluster for share group: "
            f"{group_id}, topic: {name}."
        )
    if not name.startswith(prefix):
        return (
            "Configured DLQ topic name does not comply with the DLQ topic prefix in share group: "
            f"{group_id}, topic: {name}, prefix: {prefix}."
        )
    return None


def dead_letter_batches(
    letters: DeadLetters,
    group_id: str,
    source: TopicPartition,
    originals: Mapping[int, Original],
    now_ms: int,
    size_max: int,
) -> Iterator[list[Record]]:
    """Yield the records for the dead-letter queue in batches of at most `size_max` bytes.

    Each dead letter carries headers that identify the original record and explain why it wasn't processed.
    `originals` supplies the keys and values to copy, by offset. Keys and values that are too large to fit are
    omitted.
    """
    batch: list[Record] = []
    size = HEADER_SIZE
    for offset in range(letters.first, letters.last + 1):
        headers = _headers(letters, group_id, source, offset)
        key, value = originals.get(offset, (None, None))
        size_of_headers = sum([len(name) + len(text or b"") + _HEADER_OVERHEAD for name, text in headers])
        added = _RECORD_OVERHEAD + size_of_headers + len(key or b"") + len(value or b"")
        if HEADER_SIZE + added > size_max:
            key = None
            value = None
            added = _RECORD_OVERHEAD + size_of_headers

        if batch and size + added > size_max:
            yield batch
            batch = []
            size = HEADER_SIZE

        batch.append(Record(len(batch), now_ms, key, value, headers))
        size += added
    yield batch


def _headers(letters: DeadLetters, group_id: str, source: TopicPartition, offset: int) -> tuple[Header, ...]:
    texts = {
        "topic": source.topic,
        "partition": source.partition,
        "offset": offset,
        "group": group_id,
        "delivery.count": letters.delivery_count,
        "message": letters.reason,
    }
    return tuple((f"__dlq.errors.{name}", str(text).encode()) for name, text in texts.items())
