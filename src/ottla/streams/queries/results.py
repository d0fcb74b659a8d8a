"""Results in HTTP responses: MessagePack for Ottla's own queries, and JSON for all other clients."""

from functools import partial
from typing import Any, Final

from msgspec import Raw, json, msgpack

from ottla.client.producing.deliveries import RecordMetadata
from ottla.client.serdes.json_serdes import has_pydantic_model
from ottla.client.serdes.serde import Serde, format_name
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.positions import write_position
from ottla.streams.state.versions import Version
from ottla.streams.state.window_keys import Windowed

BYTES: Final = "application/octet-stream"
NO_VALUE: Final = b"null\n"
"""The JSON body of the 404 response for a missing key."""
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


def result_as_json(query: KeyQuery, result: Result, format_: Serde[Any], *, with_position: bool) -> bytes:
    """Return the body of a response. `format_` is the serde of the values."""
    found = result.value
    as_json = partial(_as_json, format_)
    match query.kind:
        case "value":
            found = None if found is None else as_json(found)
        case "windows":
            found = [
                {"start_ms": start, "end_ms": end, "value": as_json(value)}
                for (_, start, end), value in found
            ]
        case "versions":
            found = [version._asdict() | {"value": as_json(version.value)} for version in found]
    if with_position:
        found = {"value": found, "position": write_position(result.position)}
    return json.encode(found) + b"\n"


def _as_json(format_: Serde[Any], value: Any) -> Raw:
    """Return a value as JSON. Stored JSON is unchanged, and a value that JSON can't express is Base64."""
    if isinstance(value, float):  # the result of `mean` has a subclass
        return Raw(json.encode(float(value)))
    if format_name(format_) == "JSON":
        return Raw(format_.serialize(value) or b"null")
    try:
        return Raw(value.model_dump_json() if has_pydantic_model(type(value)) else json.encode(value))
    except TypeError:
        return Raw(json.encode(format_.serialize(value)))
