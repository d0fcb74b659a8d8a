"""Encodes metrics in Protocol Buffers, as version 1 of OpenTelemetry's `MetricsData` message."""

from collections.abc import Iterable, Mapping
from struct import Struct

from ottla.metrics.collector import Metric
from ottla.protocol.wire.primitives import put_unsigned_varint

_FIXED64 = Struct("<Q")
_DOUBLE = Struct("<d")
_VARINT = 0
_SIZE_64 = 1
_BYTES = 2
"""The Protocol Buffers wire types."""
_DELTA = 1
_CUMULATIVE = 2
"""The `AggregationTemporality` values."""


def encode_metrics(
    metrics: Iterable[Metric],
    prefix: str,
    resource: Mapping[str, str],
    period_ns: tuple[int, int],
    *,
    deltas: bool,
) -> bytes:
    """Encode metrics as a `MetricsData` message.

    `resource` describes the client. `period_ns` is the start and end of the measurement period, in
    nanoseconds since the Unix epoch.
    """
    scope = b"".join(_field(2, _metric(metric, prefix, period_ns, deltas=deltas)) for metric in metrics)
    attributes = b"".join(_field(1, _attribute(name, value)) for name, value in resource.items())
    return _field(1, _field(1, attributes) + _field(2, scope))


def _metric(metric: Metric, prefix: str, period_ns: tuple[int, int], *, deltas: bool) -> bytes:
    """Encode a `Metric` with one `NumberDataPoint`."""
    start_ns, end_ns = period_ns
    point = _number(2, _SIZE_64, _FIXED64.pack(start_ns)) + _number(3, _SIZE_64, _FIXED64.pack(end_ns))
    point += _number(4, _SIZE_64, _DOUBLE.pack(metric.value))
    if metric.node is not None:
        point += _field(7, _attribute("node_id", str(metric.node)))

    data = _field(1, point)
    if metric.is_total:
        temporality = _DELTA if deltas else _CUMULATIVE
        data += _number(2, _VARINT, bytes((temporality,))) + _number(3, _VARINT, b"\1")
    return _field(1, f"{prefix}.{metric.name}".encode()) + _field(7 if metric.is_total else 5, data)


def _attribute(name: str, value: str) -> bytes:
    return _field(1, name.encode()) + _field(2, _field(1, value.encode()))


def _field(number: int, content: bytes) -> bytes:
    """Encode a length-delimited field: a string or a message."""
    size = bytearray()
    put_unsigned_varint(size, len(content))
    return _number(number, _BYTES, bytes(size) + content)


def _number(number: int, wire_type: int, encoded: bytes) -> bytes:
    return bytes((number << 3 | wire_type,)) + encoded
