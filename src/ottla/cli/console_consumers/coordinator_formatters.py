"""Formats records from the coordinators' internal topics as JSON (`CoordinatorRecordMessageFormatter`)."""

from collections.abc import Container
from dataclasses import dataclass
from typing import Final

from ottla.cli.java.exceptions import JavaException
from ottla.cli.tool_formats.record_json.coordinator_record import (
    UnknownType,
    Unreadable,
    read_record,
    value_json,
)
from ottla.cli.tool_formats.record_json.message_json import format_json, message_json
from ottla.client.core.consumer.record import RawRecord

_OFFSET_COMMITS = (0, 1)
_GROUP_METADATA = (2,)
_SHARE_GROUPS = (10, 11, 12, 13, 14, 15)


def coordinator_formatter(name: str) -> "CoordinatorFormatter | None":
    """Return the formatter for a Java class name, or None if Ottla doesn't implement it."""
    return _BY_NAME.get(name)


@dataclass(frozen=True, slots=True)
class CoordinatorFormatter:
    """Formats a coordinator's records, optionally only those whose type is in `types`."""

    family: str
    types: Container[int] | None = None

    def __call__(self, record: RawRecord) -> bytes:
        """Format a record without a trailing newline, as Kafka does.

        Return b"" for a record whose type this formatter doesn't show.
        """
        if record.key is None:
            return b""

        try:
            key, value, version = read_record(self.family, record.key, record.value)
        except UnknownType:
            return b""
        except Unreadable as error:
            raise JavaException(f"Could not read record at offset {record.offset} due to: {error}") from error
        if self.types is not None and key.KEY not in self.types:
            return b""

        shown = {"key": {"type": key.KEY, "data": message_json(key, 0)}, "value": None}
        if value is not None:
            shown["value"] = {"version": version, "data": value_json(value, version)}
        return format_json(shown).encode()


_BY_NAME: Final = {
    "OffsetsMessageFormatter": CoordinatorFormatter("group", _OFFSET_COMMITS),
    "GroupMetadataMessageFormatter": CoordinatorFormatter("group", _GROUP_METADATA),
    "ShareGroupMessageFormatter": CoordinatorFormatter("group", _SHARE_GROUPS),
    "TransactionLogMessageFormatter": CoordinatorFormatter("transaction"),
    "group.share.ShareGroupStateMessageFormatter": CoordinatorFormatter("share"),
}
