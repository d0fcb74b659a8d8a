"""Control batches: transaction markers, and the metadata quorum's control records.

A control record's key holds a version and a type (`ControlRecordType`), and its value holds a version and a
message. Readers must skip unknown types.
"""

from enum import IntEnum
from functools import lru_cache
from struct import Struct, error
from typing import NamedTuple

from ottla.protocol.records.batch import NO_TIMESTAMP, BatchHeader, stamped
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.records import Record, find_spans, record_bytes

_KEY = Struct(">hh")
_MARKER = Struct(">hi")
_MARKERS_CACHED = 256
"""The cache size. Markers differ only in their outcome and coordinator epoch, so a small cache is enough."""


class ControlType(IntEnum):
    """The control record types and their ids. Any other id maps to UNKNOWN."""

    UNKNOWN = -1
    ABORT = 0
    COMMIT = 1
    LEADER_CHANGE = 2
    SNAPSHOT_HEADER = 3
    SNAPSHOT_FOOTER = 4
    KRAFT_VERSION = 5
    KRAFT_VOTERS = 6


_TYPES = {int(kind): kind for kind in ControlType}


def control_key(kind: ControlType) -> bytes:
    return _KEY.pack(0, kind)


def control_type(record: Record) -> ControlType:
    """Return the type of a control record. Raises InvalidRecord."""
    try:
        version, kind = _KEY.unpack_from(record.key or b"")
    except error:
        raise InvalidRecord(
            "Invalid value size found for control record key. Must have at least 4 bytes, "
            f"but found only {len(record.key or b'')}"
        ) from None
    if version < 0:
        raise InvalidRecord(
            f"Invalid version found for control record: {version}. May indicate data corruption"
        )
    return _TYPES.get(kind, ControlType.UNKNOWN)


class EndTransactionMarker(NamedTuple):
    """A transaction marker (EndTxnMarker.json v0)."""

    committed: bool
    coordinator_epoch: int


def end_transaction(buffer: Buffer, position: int, header: BatchHeader) -> EndTransactionMarker | None:
    """Return the marker in a control batch, or None if compaction has removed the marker.

    Raises InvalidRecord.
    """
    if header.record_count == 0:
        return None
    return _decode_marker(record_bytes(buffer, position, header), header.record_count)


@lru_cache(maxsize=_MARKERS_CACHED)
def _decode_marker(data: bytes, count: int) -> EndTransactionMarker:
    span = next(find_spans(data, count))
    record = Record(0, NO_TIMESTAMP, span.key_in(data), span.value_in(data))
    kind = control_type(record)
    if kind not in (ControlType.ABORT, ControlType.COMMIT):
        raise InvalidRecord(f"Invalid control record type for end transaction marker {kind.name}")

    try:
        version, coordinator_epoch = _MARKER.unpack_from(record.value or b"")
    except error:
        raise InvalidRecord("The value of an end transaction marker is truncated") from None
    if version < 0:
        raise InvalidRecord(
            f"Invalid version found for end transaction marker: {version}. May indicate data corruption"
        )
    return EndTransactionMarker(kind is ControlType.COMMIT, coordinator_epoch)


def build_end_transaction(
    committed: bool, *, producer_id: int, producer_epoch: int, coordinator_epoch: int, timestamp: int
) -> bytearray:
    """Build a batch that contains a transaction marker. The log assigns its offset."""
    return stamped(_marker_batch(committed, coordinator_epoch), timestamp, producer_id, producer_epoch)


@lru_cache(maxsize=_MARKERS_CACHED)
def _marker_batch(committed: bool, coordinator_epoch: int) -> bytes:
    kind = ControlType.COMMIT if committed else ControlType.ABORT
    record = Record(0, 0, control_key(kind), _MARKER.pack(0, coordinator_epoch))
    return bytes(build_batch([record], transactional=True, control=True))
