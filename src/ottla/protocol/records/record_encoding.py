"""Encodes a single record (`DefaultRecord.writeTo`)."""

from collections.abc import Sequence
from typing import Final

from ottla.protocol.records.record_spans import RecordSpan
from ottla.protocol.records.records import Header
from ottla.protocol.records.varints import encode_varint, read_varlong

_ATTRIBUTES: Final = b"\0"
_NO_HEADERS: Final = encode_varint(0)
_NULL: Final = encode_varint(-1)


def put_record(
    out: bytearray,
    timestamp_delta: int,
    offset_delta: int,
    key: bytes | None,
    value: bytes | None,
    headers: Sequence[Header] = (),
) -> None:
    """Append an encoded record to `out`. The deltas are relative to the batch header."""
    body = b"%b%b%b%b%b%b%b%b" % (  # when compiled, this is much faster than `join`
        _ATTRIBUTES,
        encode_varint(timestamp_delta),
        encode_varint(offset_delta),
        _size_of(key),
        b"" if key is None else key,
        _size_of(value),
        b"" if value is None else value,
        _encoded_headers(headers) if headers else _NO_HEADERS,
    )
    out += encode_varint(len(body))
    out += body


def with_timestamp_delta(data: bytes, span: RecordSpan, timestamp_delta: int) -> bytes:
    """Return the record at `span` with a new timestamp delta, copying its other fields verbatim."""
    _, rest = read_varlong(data, span.body + 1)
    return _sized(_ATTRIBUTES + encode_varint(timestamp_delta) + data[rest : span.end])


def _encoded_headers(headers: Sequence[Header]) -> bytes:
    parts = [encode_varint(len(headers))]
    for header in headers:
        parts += _sized(header[0].encode()), _sized(header[1])
    return b"".join(parts)


def _sized(data: bytes | None) -> bytes:
    return _NULL if data is None else _size_of(data) + data


def _size_of(data: bytes | None) -> bytes:
    return _NULL if data is None else encode_varint(len(data))
