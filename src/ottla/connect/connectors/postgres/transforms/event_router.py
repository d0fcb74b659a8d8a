"""The `EventRouter` transformation, which implements the outbox pattern."""

import json
import logging
import re
from collections.abc import Mapping
from datetime import date, datetime
from decimal import Decimal
from typing import Any, ClassVar, Final, Literal

from ottla import __version__
from ottla.config.key_rules import refused, renamed
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.api.java_worker import USE_JAVA
from ottla.connect.api.records import Record
from ottla.connect.api.schema import Schema, Type
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.regex_router import RegexRouter
from ottla.connect.transforms.shared.checks import check_regex
from ottla.connect.transforms.shared.type_paths import (
    TypesByPath,
    types_below,
    types_by_path,
    types_nested,
    with_types_by_path,
)
from ottla.connect.transforms.shared.typed_field import TypedField
from ottla.connect.values.debezium import DEFAULT_ROUTE_COLUMN, is_event
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.times import to_ms
from ottla.connect.values.type_header import KEY_HEADER, VALUE_HEADER
from ottla.schemas.iso_times import parse_iso_timestamp

_log: Final = logging.getLogger("ottla.connect")
_TYPES: Final = {bool: Type.BOOLEAN, str: Type.STRING, float: Type.FLOAT64, int: Type.INT64}


def _placements(entries: list[str]) -> list[tuple[str, str, str]]:
    """Parse each entry into its column, placement and new name. May raise ValueError."""
    parts = [entry.split(":") for entry in entries]
    if any(len(part) not in (2, 3) or part[1] not in ("header", "envelope", "partition") for part in parts):
        raise ValueError(
            "Use COLUMN:header, COLUMN:envelope or COLUMN:partition, each with an optional :NAME"
        )
    return [(column, placement, alias[0] if alias else column) for column, placement, *alias in parts]


class EventRouter(Transformation):
    """Turns each new row of an outbox table into the event that it describes. Deletes are dropped.

    The rows can come from change data capture, or from the SQL source, which polls any database.
    """

    class_name = "io.debezium.transforms.outbox.EventRouter"
    plugin_version = __version__
    uses_key = False
    ignored_keys = ("table.json.payload.null.behavior=ignore", "table.field.additional.missing=true")
    refused_keys: ClassVar[Mapping[str, str]] = {
        **refused(
            USE_JAVA,
            "table.json.payload.*",
            "table.field.event.schema.version",
            "table.field.additional.missing",
        ),
        **renamed(
            {
                "table.field.event.payload.id": "table.field.event.key",
                "debezium.op.invalid.behavior": "table.op.invalid.behavior",
            }
        ),
    }

    table_field_event_id: str = setting(default="id", check=check_not_empty)
    """The column that holds the event id, which becomes the `id` header."""
    table_field_event_key: str = setting(default="aggregateid", check=check_not_empty)
    """The column to use as the record key."""
    table_field_event_payload: str = setting(default="payload", check=check_not_empty)
    """The column to use as the record value."""
    table_field_event_timestamp: str = ""
    """The column to use as the record timestamp. Its times must have a zone, as in `timestamptz`.

    By default, a captured event has the time of its commit.
    """
    table_fields_additional_placement: list[str] = setting(default=[], check=_placements)
    """Additional columns and their placements, such as `type:header:eventType`.

    With `envelope`, the record value becomes a struct of those columns plus `payload`. With `partition`, the
    column's value selects the partition.
    """
    table_expand_json_payload: bool = False
    """Whether to expand a payload that is a JSON object into a struct, rather than leaving it as a string."""
    table_op_invalid_behavior: Literal["warn", "error", "fatal"] = "warn"
    """What to do when an outbox row is updated.

    `fatal` fails the task. Otherwise the update is logged and dropped.
    """
    route_by_field: str = setting(default=DEFAULT_ROUTE_COLUMN, check=check_not_empty)
    """The column whose value determines the topic."""
    route_topic_regex: str = setting(default="(?<routedByValue>.*)", check=check_regex)
    """A regular expression to match against the value of the `route.by.field` column."""
    route_topic_replacement: str = "outbox.event.${routedByValue}"
    """The topic name, which can refer to the capture groups in `route.topic.regex`."""
    route_tombstone_on_empty_payload: bool = False
    """Whether an empty payload becomes a tombstone."""

    def __post_init__(self) -> None:
        self._router = RegexRouter(regex=self.route_topic_regex, replacement=self.route_topic_replacement)
        self._placements = _placements(self.table_fields_additional_placement)

    def apply(self, record: Record) -> Record | None:
        event = record.value
        if not isinstance(event, dict):
            return None if event is None else record
        if not is_event(event):
            is_row = event.keys() >= {self.route_by_field, self.table_field_event_payload}
            if not is_row:
                return record
            return self._route(
                record, _Row(event, record.value_schema, types_by_path(record, VALUE_HEADER, event))
            )

        if event["op"] == "u":
            self._report_update(record.topic)
        if event["op"] not in ("c", "r") or event["source"].get("snapshot") == "incremental":
            return None  # a repeated snapshot only holds rows that were already routed

        schema = record.value_schema and record.value_schema.fields["after"]
        types = types_below(types_by_path(record, VALUE_HEADER, event), ("after",))
        return self._route(record, _Row(event["after"], schema, types))

    def _route(self, record: Record, row: "_Row") -> Record | None:
        route = row[self.route_by_field].spelled()
        key = row[self.table_field_event_key]
        if route is None:
            raise DataError(f"The column {self.route_by_field} is null, so the event has no topic.")

        value, schema, value_types = self._value(row, f"{record.topic}.{route}.Value")
        headers = [
            row[column].as_header(name)
            for column, placement, name in self._placements
            if placement == "header"
        ]
        partitions = [
            _partition(row, column) for column, placement, _ in self._placements if placement == "partition"
        ]
        timestamp_ms = self._timestamp_ms(row)

        routed = record.replace(
            topic=str(route),
            key=key.value,
            key_schema=key.schema,
            value=value,
            value_schema=schema,
            partition=partitions[0] if partitions else None,
            timestamp_ms=record.timestamp_ms if timestamp_ms is None else timestamp_ms,
            headers=(*record.headers, row[self.table_field_event_id].as_header("id"), *headers),
        )
        if record.headers and record.value_schema is None:
            routed = with_types_by_path(
                routed, KEY_HEADER, key.value, row.types_of(self.table_field_event_key)
            )
            routed = with_types_by_path(routed, VALUE_HEADER, value, value_types)
        return self._router.apply(routed)

    def _report_update(self, topic: str) -> None:
        text = f"An outbox row in {topic} was updated. Only inserts produce events."
        if self.table_op_invalid_behavior == "fatal":
            raise ConnectError(text)
        _log.log(logging.WARNING if self.table_op_invalid_behavior == "warn" else logging.ERROR, text)

    def _value(self, row: "_Row", name: str) -> tuple[Any, Schema | None, TypesByPath]:
        """Return the event's value, with its schema, and with the types for a header if it has no schema."""
        value, schema, _ = row[self.table_field_event_payload]
        types = row.types_of(self.table_field_event_payload)
        if self.route_tombstone_on_empty_payload and value in (None, ""):
            return None, None, {}
        if self.table_expand_json_payload and isinstance(value, str):
            value, schema = _expand_json(value, schema)
            types = types if isinstance(value, str) else {}

        added = {alias: column for column, placement, alias in self._placements if placement == "envelope"}
        if not added:
            return value, schema, types

        values, schemas, nested = (
            {"payload": value},
            {"payload": schema},
            dict(types_nested(types, "payload")),
        )
        for alias, column in added.items():
            values[alias], schemas[alias], _ = row[column]
            nested |= types_nested(row.types_of(column), alias)
        known = {field: field_schema for field, field_schema in schemas.items() if field_schema is not None}
        return (
            values,
            Schema(Type.STRUCT, name=name, fields=known) if len(known) == len(values) else None,
            nested,
        )

    def _timestamp_ms(self, row: "_Row") -> int | None:
        column = self.table_field_event_timestamp
        if not column or row[column].value is None:
            return None

        try:
            moment = row[column].as_temporal()
            if isinstance(moment, str):
                moment = parse_iso_timestamp(moment)
            if not isinstance(moment, date):
                return int(moment)
        except (InvalidValue, ValueError, TypeError, OverflowError):
            raise DataError(
                f"The column {column} does not hold a time. Check table.field.event.timestamp."
            ) from None

        if not isinstance(moment, datetime) or moment.tzinfo is None:
            # A DataError would let an error policy skip every event.
            raise ConnectError(
                f"The column {column} has no time zone, so its instant is unknown. Remove "
                "table.field.event.timestamp to keep the record's own timestamp. You can set it again once "
                "all pending events have a zone, as in timestamptz."
            )
        return to_ms(moment)


class _Row:
    """A row that returns each column's value together with its type. `types` are those in its header."""

    def __init__(self, values: dict[str, Any], schema: Schema | None, types: TypesByPath) -> None:
        self._values = values
        self._schemas = schema.fields if schema else {}
        self._types = types

    def __getitem__(self, column: str) -> TypedField:
        if column not in self._values:
            raise DataError(f"The row has no column {column}. Capture only the outbox, or use a predicate.")
        return TypedField.of(self._values[column], self._schemas.get(column), self._types.get((column,)))

    def types_of(self, column: str) -> TypesByPath:
        return types_below(self._types, (column,))


def _partition(row: _Row, column: str) -> int | None:
    value = row[column].spelled()
    if value is not None and not re.fullmatch(r"[0-9]{1,9}", str(value)):
        raise DataError(f"The column {column} does not hold a partition number.")
    return None if value is None else int(value)


def _expand_json(text: str, schema: Schema | None) -> tuple[Any, Schema | None]:
    """Expand a JSON object or array, with an inferred schema if one fits.

    Other strings stay unchanged, so that `null` does not become a tombstone.
    """
    try:
        # `int` rejects NaN and Infinity.
        value = json.loads(text, parse_float=_parse_fraction, parse_constant=int)
    except (ValueError, ArithmeticError, RecursionError):
        return text, schema
    if not isinstance(value, dict | list):
        return text, schema

    try:
        return value, _infer_schema([value], "payload")
    except (ValueError, RecursionError):
        return value, None


def _parse_fraction(text: str) -> float | Decimal:
    """Parse a fractional number as a float, or as a Decimal if a float would lose digits."""
    exact = Decimal(text)
    rounded = float(text)
    return rounded if Decimal(repr(rounded)) == exact else exact


def _infer_schema(values: list[Any], name: str) -> Schema:
    """Infer one schema that fits all the values, raising ValueError if there isn't one."""
    values = [value for value in values if value is not None]
    kinds = {type(value) for value in values} or {str}
    (kind,) = {float} if kinds == {int, float} else kinds

    if kind is dict:
        names = dict.fromkeys(field for value in values for field in value)
        fields = {
            field: _infer_schema([value.get(field) for value in values], f"{name}.{field}") for field in names
        }
        return Schema(Type.STRUCT, optional=True, name=name, fields=fields)
    if kind is list:
        elements = [element for value in values for element in value]
        return Schema(Type.ARRAY, optional=True, value_schema=_infer_schema(elements, name))

    bits = max((value.bit_length() for value in values if type(value) is int), default=0)
    if kind is Decimal or bits > (53 if kind is float else 63):
        raise ValueError
    return Schema(Type.INT32 if kind is int and bits < 32 else _TYPES[kind], optional=True)
