"""Reads a value whose schema has come along, as a program that knows Kafka's and Debezium's docs would.

Two readers keep the schema instead of applying it: `ottla tail` shows `JsonConverter`'s whole envelope or
a key's type header, and an Avro archive holds the names of Debezium's types.
"""

from base64 import b64decode
from datetime import UTC, datetime, timedelta
from decimal import Decimal

_EPOCH = datetime.fromisoformat("1970-01-01")
_KAFKA, _DEBEZIUM = "org.apache.kafka.connect.data", "io.debezium"


def _decimal(unscaled, scale):
    data = b64decode(unscaled) if isinstance(unscaled, str) else unscaled
    return Decimal(f"{int.from_bytes(data, signed=True)}E{-int(scale)}")


WITHOUT_AVRO_TYPE = {
    f"{_DEBEZIUM}.time.MicroDuration": lambda us: timedelta(microseconds=us),
    f"{_DEBEZIUM}.data.VariableScaleDecimal": lambda parts: _decimal(parts["value"], parts["scale"]),
}
_OF_DEBEZIUM = WITHOUT_AVRO_TYPE | {
    f"{_DEBEZIUM}.time.Date": lambda days: (_EPOCH + timedelta(days)).date(),
    f"{_DEBEZIUM}.time.MicroTime": lambda us: (_EPOCH + timedelta(microseconds=us)).time(),
    f"{_DEBEZIUM}.time.MicroTimestamp": lambda us: _EPOCH + timedelta(microseconds=us),
}
_IN_ENVELOPES = _OF_DEBEZIUM | {
    f"{_KAFKA}.Date": _OF_DEBEZIUM[f"{_DEBEZIUM}.time.Date"],
    f"{_KAFKA}.Time": lambda ms: (_EPOCH + timedelta(milliseconds=ms)).time(),
    f"{_KAFKA}.Timestamp": lambda ms: _EPOCH.replace(tzinfo=UTC) + timedelta(milliseconds=ms),
}


_IN_HEADERS = {
    "date": f"{_DEBEZIUM}.time.Date",
    "time-ms": f"{_KAFKA}.Time",
    "time-us": f"{_DEBEZIUM}.time.MicroTime",
    "timestamp-us": f"{_DEBEZIUM}.time.MicroTimestamp",
    "instant-ms": f"{_KAFKA}.Timestamp",
    "duration-us": f"{_DEBEZIUM}.time.MicroDuration",
    "decimal": f"{_DEBEZIUM}.data.VariableScaleDecimal",
}


def by_header(logical, value):
    if logical and logical.startswith("decimal:"):
        return _decimal(value, logical.removeprefix("decimal:"))
    is_encoded = logical in _IN_HEADERS and not isinstance(value, Decimal)
    return _IN_ENVELOPES[_IN_HEADERS[logical]](value) if is_encoded else value


def from_envelope(envelope):
    return _by_json_schema(envelope["schema"], envelope["payload"])


def _by_json_schema(schema, value):
    if schema is None or value is None:
        return value
    if schema.get("name") == f"{_KAFKA}.Decimal":
        return _decimal(value, schema["parameters"]["scale"])
    if decode := _IN_ENVELOPES.get(schema.get("name")):
        return decode(value)

    match schema["type"]:
        case "struct":
            return {
                field["field"]: _by_json_schema(field, value[field["field"]]) for field in schema["fields"]
            }
        case "array":
            return [_by_json_schema(schema["items"], item) for item in value]
        case "bytes":
            return b64decode(value)
    return value


def by_avro_schema(schema, value, decoders=_OF_DEBEZIUM, named=None):
    """Apply the names of Debezium's types. Avro's own JSON has bytes as Latin-1, so those are decoded too."""
    named = {} if named is None else named
    if isinstance(schema, list):
        schema = next(branch for branch in schema if branch != "null")
    if isinstance(schema, str):
        schema = named.get(schema.rpartition(".")[2], {"type": schema})

    kind = schema["type"]
    if kind == "record":
        named[schema["name"].rpartition(".")[2]] = schema
        fields = {
            field["name"]: by_avro_schema(field["type"], (value or {}).get(field["name"]), decoders, named)
            for field in schema["fields"]
        }
        value = value and fields
    elif value is None:
        return None
    elif kind == "array":
        value = [by_avro_schema(schema["items"], item, decoders, named) for item in value]
    elif kind == "bytes" and isinstance(value, str) and "logicalType" not in schema:
        value = value.encode("latin-1")

    decode = decoders.get(schema.get("connect.name"))
    return value if decode is None or value is None else decode(value)
