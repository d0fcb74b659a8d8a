"""Encodes query results, as MessagePack for Ottla's own clients and as JSON for all others."""

from functools import partial
from typing import Any, Final

from msgspec import Raw, json, msgpack

from ottla.client.producing.deliveries import RecordMetadata
from ottla.client.serdes.json_serdes import has_pydantic_model
from ottla.client.serdes.serde import Serde, format_name
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.positions import format_position
from ottla.streams.state.stores.versions import Version
from ottla.streams.state.window_keys import Windowed

BYTES: Final = "application/octet-stream"
NO_VALUE: Final = b"null\n"
"""The JSON body of the 404 response for a missing key."""
JSON: Final = "application/json"


def encode_result(query: KeyQuery, result: Result, format_: Serde[Any]) -> bytes:
    """Encode a result for `decode_result`, using `format_` to serialize the values."""
    payload: object
    match query.kind:
        case "value":
            payload = None if result.value is None else format_.serialize(result.value)
        case "windows":
            payload = [(format_.serialize(value), start, end) for (_, start, end), value in result.value]
        case "versions":
            payload = [(format_.serialize(value), start, end) for value, start, end in result.value]
    return msgpack.encode((payload, result.position))


def decode_result(query: KeyQuery, data: bytes, format_: Serde[Any]) -> Result:
    payload, position = msgpack.decode(data)
    decode = format_.deserialize
    match query.kind:
        case "value":
            payload = None if payload is None else decode(payload)
        case "windows":
            payload = [(Windowed(query.key, start, end), decode(value)) for value, start, end in payload]
        case "versions":
            payload = [Version(decode(value), start, end) for value, start, end in payload]
    return Result(payload, [RecordMetadata(*record) for record in position])


def result_as_json(query: KeyQuery, result: Result, format_: Serde[Any], *, with_position: bool) -> bytes:
    """Return a JSON response body. `format_` is the value serde."""
    payload = result.value
    as_json = partial(_as_json, format_)
    match query.kind:
        case "value":
            payload = None if payload is None else as_json(payload)
        case "windows":
            payload = [
                {"start_ms": start, "end_ms": end, "value": as_json(value)}
                for (_, start, end), value in payload
            ]
        case "versions":
            payload = [version._asdict() | {"value": as_json(version.value)} for version in payload]
    if with_position:
        payload = {"value": payload, "position": format_position(result.position)}
    return json.encode(payload) + b"\n"


def _as_json(format_: Serde[Any], value: Any) -> Raw:
    """Convert a value to JSON.

    A value that is stored as JSON is returned unchanged. Values that JSON can't express are encoded as
    Base64.
    """
    if isinstance(value, float):  # `mean` produces a float subclass
        return Raw(json.encode(float(value)))
    if format_name(format_) == "JSON":
        return Raw(format_.serialize(value) or b"null")
    try:
        return Raw(value.model_dump_json() if has_pydantic_model(type(value)) else json.encode(value))
    except TypeError:
        return Raw(json.encode(format_.serialize(value)))
