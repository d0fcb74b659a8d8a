"""Decodes input records to extract their timestamps, and to restore tables from their source topics."""

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, Final

from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.invalid_data import InvalidData, describe_error
from ottla.client.serdes.schema_ids import move_ids_from_headers
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.window_definitions import milliseconds
from ottla.streams.topology.graph import Source

NO_TIMESTAMP: Final = (
    "Its timestamp is missing or before 1970. Pass a `timestamp` function to `app.stream` or `app.table`"
)
_EPOCH: Final = datetime.fromtimestamp(0, UTC)


def extract_timestamp(extract: Callable[[Any], object], record: RawRecord, key: Any, value: Any) -> int:
    """Call a timestamp extractor on the decoded record, and return its result in milliseconds.

    Raises UndecodableRecord if the extractor fails or returns an invalid time.
    """
    try:
        return _as_timestamp(extract(record._replace(key=key, value=value)))
    except Exception as error:
        raise UndecodableRecord(
            record, f"Its timestamp can't be extracted: {describe_error(error)}"
        ) from error


def _as_timestamp(time: object) -> int:
    if isinstance(time, datetime) and time.tzinfo is not None:
        time = milliseconds(time - _EPOCH)
    if not isinstance(time, int) or not 0 <= time <= TIME_MAX:
        raise InvalidData(
            f"this {type(time).__name__} is neither milliseconds since 1970 nor a timezone-aware datetime"
        )
    return time


def decoded_timestamp(source: Source, record: RawRecord) -> int | None:
    """Return the timestamp that a task will use for a record, or None if it can't be decoded."""
    record = move_ids_from_headers(record, source.id_headers)
    try:
        key = source.key.deserialize(record.key)
        value = source.value.deserialize(record.value)
        if source.timestamp is None:
            return record.timestamp if record.timestamp >= 0 else None
        return extract_timestamp(source.timestamp, record, key, value)
    except RegistryError:
        raise
    except Exception:  # noqa: BLE001  # the task reports the error when it processes the record
        return None


def restore_if_decodable(store: Any, source: Source, record: RawRecord) -> None:
    """Restore a record into a table that uses its source topic as changelog.

    An undecodable record is skipped.
    """
    record = move_ids_from_headers(record, source.id_headers)
    timestamp = decoded_timestamp(source, record)
    if record.key is not None and timestamp is not None:
        # Re-encode the key, as the task does, because the producer may have used another schema version.
        key = source.key.serialize(source.key.deserialize(record.key))
        store.restore(key, record.value, timestamp)
