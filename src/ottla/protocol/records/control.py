"""Control batches: transaction markers, and the control records of the metadata quorum.

The key of a control record has a version and a type (`ControlRecordType`). The value is a version and a
message. Unknown types must be skipped.
"""

from enum import IntEnum
from struct import Struct, error
from typing import NamedTuple

from ottla.protocol.ports import Buffer
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.records import Record, records

_KEY = Struct(">hh")
_MARKER = Struct(">hi")


class ControlType(IntEnum):
    """Types of control records with their ids. UNKNOWN is used for all other ids."""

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


def build_control_batch(
    kind: ControlType, body: bytes, *, base_offset: int, leader_epoch: int, timestamp: int
) -> bytearray:
    """Return a batch with one control record of the quorum.

    `body` is the encoded message without a version.
    """
    record = Record(base_offset, timestamp, control_key(kind), body)
    return build_batch([record], base_offset=base_offset, leader_epoch=leader_epoch, control=True)


class EndTransactionMarker(NamedTuple):
    """A transaction marker (EndTxnMarker.json v0)."""

    committed: bool
    coordinator_epoch: int


def end_transaction(buffer: Buffer, position: int, header: BatchHeader) -> EndTransactionMarker | None:
    """Return the marker in a control batch, or None if compaction has removed it. Raises InvalidRecord."""
    record = next(records(buffer, position, header), None)
    if record is None:
        return None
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
    """Return a batch with a transaction marker. The log assigns its offset."""
    kind = ControlType.COMMIT if committed else ControlType.ABORT
    record = Record(0, timestamp, control_key(kind), _MARKER.pack(0, coordinator_epoch))
    return build_batch(
        [record], producer_id=producer_id, producer_epoch=producer_epoch, transactional=True, control=True
    )
