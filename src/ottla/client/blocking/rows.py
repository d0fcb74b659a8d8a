"""Reads a topic up to its current end, as rows for a data frame."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final

from ottla.client.blocking.admin import Admin
from ottla.client.blocking.consumer import Consumer
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.settings import ClientSettings
from ottla.client.runtime.ports import wall_ms
from ottla.client.serdes.invalid_data import InvalidData, describe_error
from ottla.client.serdes.round_trip import field_names
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, schema_id_of
from ottla.client.topic import Topic, UndecodableRecord, name_of
from ottla.protocol.errors import ApiError, UnknownTopicOrPartition
from ottla.protocol.ids import TopicPartition

if TYPE_CHECKING:
    from ottla.client.schemas import SchemaRegistry

_POLL_MS: Final = 100
_EPOCH: Final = datetime.fromtimestamp(0, UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)


def read_topic(
    topic: str | Topic[Any, Any],
    *,
    since: datetime | timedelta | None = None,
    offset: int | None = None,
    registry: "SchemaRegistry | str | None" = None,
    **settings: Any,
) -> Iterator[dict[str, Any]]:
    """Iterate over a topic's committed records, up to its current end, as dictionaries.

    Each dictionary contains the value's fields (or `value`, for a value without fields), plus `_key`,
    `_timestamp` in UTC, `_partition` and `_offset`. Records are returned in order within each partition. This
    function doesn't join a consumer group.

    Data with a schema id is decoded with the writer schema, including dates and decimals. Other data is
    returned as a JSON object or array, a string, or bytes. A `Topic` decodes with its own types instead.

    Args:
        since: Skip records before this timezone-aware datetime, or older than this timedelta.
        offset: Skip records before this offset in each partition.
        registry: The schema registry, or its URL.
        settings: Client settings, such as `bootstrap_servers` or `properties`.

    Raises:
        UnknownTopicOrPartition: The topic does not exist.
        UndecodableRecord: A record does not match its schema, or needs a `registry`.
        RegistryError: The registry is unavailable.
        CallTimedOut: A partition made no progress for `default_api_timeout_ms`.

    Example:
        ```python
        frame = pd.DataFrame(read_topic("vitals", since=timedelta(hours=1), bootstrap_servers=servers))
        ```
    """
    since_ms = None if since is None else _to_timestamp_ms(since)
    if isinstance(registry, str):
        from ottla.client.schemas import SchemaRegistry

        registry = SchemaRegistry(registry)

    with Admin(**settings) as admin:
        try:
            [described] = admin.describe_topics([topic])
        except UnknownTopicOrPartition as error:
            raise ApiError(error.code, f"The topic {name_of(topic)} does not exist.") from None

    partitions = [TopicPartition(name_of(topic), partition.partition) for partition in described.partitions]
    records = _read(partitions, since_ms, offset or 0, settings)
    return (_to_row(record, topic, registry) for record in records)


def _to_timestamp_ms(since: datetime | timedelta) -> int:
    if isinstance(since, timedelta):
        return max(0, wall_ms() - since // _MILLISECOND)
    if not isinstance(since, datetime) or since.tzinfo is None:
        raise ValueError("since must be a timedelta, or a datetime with a time zone, such as tzinfo=UTC.")
    return max(0, (since - _EPOCH) // _MILLISECOND)


def _read(
    partitions: list[TopicPartition], since_ms: int | None, offset: int, settings: Mapping[str, Any]
) -> Iterator[RawRecord]:
    reader_settings: dict[str, Any] = {
        "group_id": None,
        "isolation_level": "read_committed",
        "auto_offset_reset": "earliest",
    }
    timeout_ms = settings.get("default_api_timeout_ms", ClientSettings.default_api_timeout_ms)

    with Consumer[bytes | None, bytes | None]((), **settings, **reader_settings) as consumer:
        ends = consumer.end_offsets(partitions)
        first_offsets = (
            consumer.offsets_for_times(dict.fromkeys(partitions, since_ms))
            if since_ms
            else consumer.beginning_offsets(partitions)
        )
        starts = {
            partition: max(start, offset) for partition, start in first_offsets.items() if start is not None
        }
        positions = {partition: start for partition, start in starts.items() if start < ends[partition]}

        consumer.assign(positions)
        for partition, start in positions.items():
            consumer.seek(partition, start)

        waited_ms = 0
        while positions:
            for record in consumer.poll(timeout_ms=_POLL_MS):
                is_before_end = record.offset < ends[TopicPartition(record.topic, record.partition)]
                if is_before_end and (since_ms is None or record.timestamp >= since_ms):
                    yield record

            new_positions = {partition: consumer.position(partition) or 0 for partition in positions}
            waited_ms = waited_ms + _POLL_MS if new_positions == positions else 0
            if waited_ms > timeout_ms:
                raise CallTimedOut(f"No records arrived from {min(positions)} within {timeout_ms} ms.")
            positions = {
                partition: position
                for partition, position in new_positions.items()
                if position < ends[partition]
            }
            consumer.pause(new_positions.keys() - positions.keys())


def _to_row(
    record: RawRecord, topic: str | Topic[Any, Any], registry: "SchemaRegistry | None"
) -> dict[str, Any]:
    if isinstance(topic, Topic):
        key, value = topic.deserialize(record)[4:6]
    else:
        try:
            key = _decode_field(record, record.key, KEY_HEADER, registry)
            value = _decode_field(record, record.value, VALUE_HEADER, registry)
        except (ValueError, OverflowError, RecursionError) as error:
            raise UndecodableRecord(record, f"It can't be decoded: {describe_error(error)}") from None

    return {
        **_to_columns(value),
        "_key": key,
        "_timestamp": _EPOCH + record.timestamp * _MILLISECOND if record.timestamp >= 0 else None,
        "_partition": record.partition,
        "_offset": record.offset,
    }


def _to_columns(value: Any) -> dict[str, Any]:
    if isinstance(value, dict) or hasattr(type(value), "model_fields"):  # a pydantic model yields its items
        return dict(value)
    if (names := field_names(value)) is not None:
        return {name: getattr(value, name) for name in names}
    return {} if value is None else {"value": value}


def _decode_field(
    record: RawRecord, data: bytes | None, header: str, registry: "SchemaRegistry | None"
) -> Any:
    if data is None:
        return None

    id_, content = schema_id_of(data, record.headers, header)
    if id_ is not None:
        if registry is None:
            raise InvalidData("it appears to use a schema. Pass `registry`, or a typed `Topic`")
        from ottla.client.schemas.as_objects import to_objects  # needs optional dependencies

        return to_objects(registry.find_blocking(id_), content)

    if data.lstrip().startswith((b"{", b"[")):
        with suppress(ValueError):
            return json.loads(data)
    with suppress(UnicodeError):
        return data if b"\0" in data else data.decode()  # a binary number can be valid UTF-8 too
    return data
