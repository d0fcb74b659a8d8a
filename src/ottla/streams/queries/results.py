"""Results in HTTP responses: MessagePack for Ottla's own queries, and JSON for all other clients."""

from typing import Any, Final

from msgspec import json, msgpack

from ottla.client.producing.deliveries import RecordMetadata
from ottla.client.serde import Serde
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.positions import write_position
from ottla.streams.state.versions import Version
from ottla.streams.state.window_keys import Windowed

BYTES: Final = "application/octet-stream"
JSON: Final = "application/json"


def encode_result(query: KeyQuery, result: Result, format_: Serde[Any]) -> bytes:
    """Return the bytes for `decode_result`. `format_` is the serde of the values."""
    found: object
    match query.kind:
        case "value":
            found = None if result.value is None else format_.serialize(result.value)
        case "windows":
            found = [(format_.serialize(value), start, end) for (_, start, end), value in result.value]
        case "versions":
            found = [(format_.serialize(value), start, end) for value, start, end in result.value]
    return msgpack.encode((found, result.position))


def decode_result(query: KeyQuery, data: bytes, format_: Serde[Any]) -> Result:
    found, position = msgpack.decode(data)
    decode = format_.deserialize
    match query.kind:
        case "value":
            found = None if found is None else decode(found)
        case "windows":
            found = [(Windowed(query.key, start, end), decode(value)) for value, start, end in found]
        case "versions":
            found = [Version(decode(value), start, end) for value, start, end in found]
    return Result(found, [RecordMetadata(*record) for record in position])


def result_as_json(query: KeyQuery, result: Result, *, with_position: bool) -> bytes:
    found = result.value
    if query.kind == "windows":
        found = [{"start_ms": start, "end_ms": end, "value": value} for (_, start, end), value in found]
    elif query.kind == "versions":
        found = [version._asdict() for version in found]
    if with_position:
        found = {"value": found, "position": write_position(result.position)}
    return json.encode(found, enc_hook=_as_json_type) + b"\n"


def _as_json_type(value: object) -> object:
    if isinstance(value, float):  # the result of `mean` has a subclass
        return float(value)
    raise TypeError(f"JSON has no type for {type(value).__name__}")
