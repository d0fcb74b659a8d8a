"""Records as connectors and transformations see them: with Python values instead of bytes."""

from collections.abc import Mapping
from typing import Any, NamedTuple, Self

from msgspec import Struct, structs

from ottla.connect.api.schema import Schema

Position = Mapping[str, Any]
"""A source partition or a source offset. Its values are strings, numbers, booleans or None.

Error messages quote a record's source offset, but omit any fields whose names start with `_`.
"""


class Header(NamedTuple):
    """A record header. Several headers may have the same key.

    Java: `Header`.

    Example:
        ```python
        SourceRecord(topic="doses", value=2.5, headers=(Header("unit", "mg"),))
        ```
    """

    key: str
    value: Any
    schema: Schema | None = None


class Record(Struct, frozen=True, kw_only=True):
    """The base class for source and sink records. The schemas are None for schemaless data.

    Java: `ConnectRecord`.

    Example:
        ```python
        def key_by_bed(record: Record) -> Record:
            return record.replace(key=record.value["bed"], key_schema=None)
        ```
    """

    topic: str
    value: Any
    key: Any = None
    value_schema: Schema | None = None
    key_schema: Schema | None = None
    partition: int | None = None
    """The topic partition. If None, the producer chooses the partition from the key."""
    timestamp_ms: int | None = None
    headers: tuple[Header, ...] = ()

    def replace(self, **changes: Any) -> Self:
        """Return a copy with the given fields replaced.

        Java: `ConnectRecord.newRecord`.

        Example:
            ```python
            record.replace(topic="alerts", key=record.value["bed"])
            ```
        """
        return structs.replace(self, **changes)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of {self.topic}>"  # keep the content out of logs


class SourceRecord(Record, frozen=True, kw_only=True):
    """A record produced by a source connector.

    Java: `SourceRecord`.

    Example:
        ```python
        SourceRecord(topic="lines", value=line, source_partition={"file": name}, source_offset={"line": 7})
        ```
    """

    source_partition: Position | None = None
    """The ordered input that the record comes from, such as a file or a table."""
    source_offset: Position | None = None
    """The position at which the source resumes after this record.

    The task stores this offset once Kafka has acknowledged the record.
    """
    rejection: str | None = None
    """Why the source could not parse the record. The reason must not quote the record's content.

    If this field is set, `value` holds the original bytes. The record is treated like one that causes a
    `DataError`.
    """
    original: bytes | None = None
    """The raw bytes that the source received. They are truncated if they are too large for a dead letter."""
    is_topic_from_sender: bool = False
    """Whether an external sender chose `topic`.

    If so, a missing or forbidden topic counts as an invalid record rather than a task failure.
    """
    partition_key: bytes | None = None
    """Chooses the partition as a key would, if the transformed record has no key. It is never written.

    :meta private:
    """


class SinkRecord(Record, frozen=True, kw_only=True):
    """A record for a sink. Transformations may have changed its `topic` and `partition`.

    Java: `SinkRecord`.

    Example:
        ```python
        row_id = f"{record.original_topic}-{record.original_partition}-{record.offset}"
        ```
    """

    original_topic: str
    original_partition: int
    offset: int
    """The offset in the original partition."""
    is_replay: bool = False
    """Whether the record is a replayed dead letter. A replay is written alone, out of offset order."""
