"""Why a cell stops. A cell that matches a reason must stop with its error, and no other cell may stop."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal

from tests.system.meaning.facts import AsText, Hl7, Payload

_WITHOUT_SCHEMA = ("FHIR request", "FHIR search", "HL7 message", "JSON file", "generated", "webhook")
_CAPTURED = ("change event", "captured row", "captured update", "outbox")
_TYPED_READERS = ("consumer", "Streams")


@dataclass(frozen=True)
class Reason:
    why: str
    error: str
    applies: Callable

    def explains(self, error):
        return re.search(self.error, str(error)) is not None


def _is(cell, transformation, side=None):
    return cell.step.name.startswith(transformation) and side in (None, cell.side)


def _leaves(value):
    if isinstance(value, dict | list):
        return [
            leaf for item in (value.values() if isinstance(value, dict) else value) for leaf in _leaves(item)
        ]
    return [value]


def _is_from_source(cell):
    return not cell.writer.startswith(("producer", "Streams"))


def _has_schema_in_source(cell):
    return cell.writer not in _WITHOUT_SCHEMA or _is(cell, "ExtractHl7Fields", "source")


def _has_value_schema(cell):
    """Return whether the value has a schema once the step has run, where it runs."""
    if _is(cell, "ExtractHl7Fields", "sink") or cell.converter == "Avro":
        return True
    if cell.converter == "default":
        value = cell.step.facts.value
        return isinstance(value, Payload) or (
            _is(cell, "ExtractField$Value", "source") and type(value) is bytes
        )
    return _has_schema_in_source(cell)


def _lacks_schema_for_avro(cell):
    if cell.converter != "Avro" or not _is_from_source(cell) or _has_schema_in_source(cell):
        return False
    is_scalar = _is(cell, "ExtractField$Value", "source") and not isinstance(cell.step.facts.value, dict)
    return not is_scalar


def _lacks_key_schema_for_avro(cell):
    return (
        cell.converter == "Avro" and cell.writer in _WITHOUT_SCHEMA and _is(cell, "HoistField$Key", "source")
    )


def _lacks_schema_for_metadata(cell):
    if not _is(cell, "SetSchemaMetadata"):
        return False
    return (cell.side == "sink" and cell.converter == "default") or cell.writer in _WITHOUT_SCHEMA


def _reads_binary_key(cell):
    if cell.writer != "producer with key=int" or cell.converter != "default" or not cell.reader_is_sink:
        return False
    return "$Key" in cell.step.name or (cell.part == "key" and not _is(cell, "ValueToKey"))


def _converts_untyped_time(cell):
    has_types = _is_from_source(cell) or cell.converter == "Avro"
    return _is(cell, "TimestampConverter") and not has_types


def _has_encoded_key(cell):
    """Return whether a key holds a date, a time or a decimal that its source has a schema for."""
    encoded = (date, time, timedelta, Decimal)
    return (
        _has_schema_in_source(cell)
        and cell.writer != "outbox"
        and any(
            isinstance(leaf, encoded) and not _is_captured_instant(cell, leaf)
            for leaf in _leaves(cell.expected)
        )
    )


def _is_captured_instant(cell, leaf):
    return cell.writer in _CAPTURED and isinstance(leaf, datetime) and leaf.tzinfo is not None


def _has_debezium_types(cell):
    def is_debezium(leaf):
        is_time = isinstance(leaf, date | time | timedelta) and not _is_captured_instant(cell, leaf)
        return is_time or (type(leaf) is Decimal and leaf == 1234)  # the column without a scale

    return cell.writer in _CAPTURED and any(map(is_debezium, _leaves(cell.expected)))


def _is_typed(cell, converter, part=None):
    return cell.reader in _TYPED_READERS and cell.converter == converter and part in (None, cell.part)


def _takes_any_text(cell):
    if cell.part == "key":
        return isinstance(cell.expected, str | AsText | bytes)
    return isinstance(cell.expected, Payload | bytes)


REASONS = [
    Reason(
        "TimestampRouter needs a time, and most sources leave that to the producer, as in Kafka.",
        "Timestamp missing on record",
        lambda cell: _is(cell, "TimestampRouter", "source") and cell.writer not in _CAPTURED,
    ),
    Reason(
        "Only a schema can be given a name.",
        "Schema required|has no schema",
        _lacks_schema_for_metadata,
    ),
    Reason(
        "Avro can't write a struct without a schema, and a guessed one would change with the data.",
        "has no schema",
        lambda cell: _lacks_schema_for_avro(cell) or _lacks_key_schema_for_avro(cell),
    ),
    Reason(
        "Nothing says what the bytes of a binary key mean.",
        "The key is not text",
        _reads_binary_key,
    ),
    Reason(
        "A time that a producer or Streams has written has no type, so it must match a format.",
        "does not match pattern|Set format",
        _converts_untyped_time,
    ),
    Reason(
        "The client doesn't unwrap JsonConverter's envelope.",
        "missing required field|got `object`|looks like text or JSON|ValidationError|UUID",
        lambda cell: (
            _is_typed(cell, "JSON with schemas")
            and not _takes_any_text(cell)
            and not isinstance(cell.expected, Hl7)
        ),
    ),
    Reason(
        "The type int is binary, but Connect writes a number as text.",
        "looks like text or JSON",
        lambda cell: (
            _is_typed(cell, "default", "key") and _is_from_source(cell) and type(cell.expected) is int
        ),
    ),
    Reason(
        "A key that isn't text keeps JsonConverter's encoding, so that it stays in its partition.",
        "Expected `|Invalid value",
        lambda cell: _is_typed(cell, "default", "key") and _has_encoded_key(cell),
    ),
    Reason(
        "A captured instant is text, so as a whole key it has no quotes, and must be declared as str.",
        "Expected `datetime`",
        lambda cell: _is_typed(cell, "default", "key") and _is_captured_instant(cell, cell.expected),
    ),
    Reason(
        "Debezium's types have no logical type in Avro, so a dataclass must declare their numbers.",
        "got `int`|got `object`",
        lambda cell: _is_typed(cell, "Avro") and _has_debezium_types(cell),
    ),
    Reason(
        "An address has room for one field of a key.",
        r"ExtractField\$Key",
        lambda cell: (
            cell.reader in ("HTTP", "MQTT") and cell.part == "key" and isinstance(cell.expected, dict)
        ),
    ),
    Reason(
        "These bytes, and their Base64, have characters that an MQTT topic can't contain.",
        "MQTT topic is invalid",
        lambda cell: cell.reader == "MQTT" and cell.part == "key" and type(cell.expected) is bytes,
    ),
    Reason(
        "The value is not an HL7 message.",
        "dead letter",
        lambda cell: cell.reader == "MLLP" and not isinstance(cell.expected, Hl7),
    ),
    Reason(
        "An archive of values would lose a key that isn't among them.",
        "store.kafka.keys",
        lambda cell: cell.reader == "S3" and not cell.is_key_in_value,
    ),
    Reason(
        "An Avro file needs a schema.",
        "Avro needs a schema",
        lambda cell: cell.reader == "S3 Avro" and cell.part == "value" and not _has_value_schema(cell),
    ),
    Reason(
        "A Parquet file needs columns with a schema.",
        "Parquet needs a struct",
        lambda cell: (
            cell.reader == "S3 Parquet" and not (_has_value_schema(cell) and isinstance(cell.expected, dict))
        ),
    ),
]
"""The reasons, in the order in which a record meets them."""


def reason_to_stop(cell):
    return next((reason for reason in REASONS if reason.applies(cell)), None)
