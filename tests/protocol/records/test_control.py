"""Tests for control batches: transaction markers and quorum control records."""

import pytest

from ottla.protocol.records.batch import read_header
from ottla.protocol.records.batch_builder import build_batch, empty_batch
from ottla.protocol.records.control import (
    ControlType,
    EndTransactionMarker,
    build_end_transaction,
    control_key,
    control_type,
    end_transaction,
)
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.records import Record


def a_control_batch(key: bytes, value: bytes) -> bytearray:
    return build_batch([Record(0, 0, key, value)], control=True, producer_id=1, producer_epoch=0)


@pytest.mark.parametrize("committed", [True, False])
def test_a_marker_survives_encoding_and_decoding(committed: bool) -> None:
    batch = build_end_transaction(
        committed, producer_id=5, producer_epoch=3, coordinator_epoch=12, timestamp=77
    )
    header = read_header(batch)
    assert header.is_control
    assert header.is_transactional
    assert (header.producer_id, header.producer_epoch, header.max_timestamp) == (5, 3, 77)
    assert end_transaction(batch, 0, header) == EndTransactionMarker(committed, 12)


def test_an_empty_control_batch_has_no_marker() -> None:
    batch = build_end_transaction(True, producer_id=5, producer_epoch=3, coordinator_epoch=1, timestamp=7)
    emptied = empty_batch(read_header(batch))
    assert end_transaction(emptied, 0, read_header(emptied)) is None


def test_a_marker_with_a_newer_version_can_be_decoded() -> None:
    value = (3).to_bytes(2, "big") + (12).to_bytes(4, "big") + b"more"
    batch = a_control_batch(control_key(ControlType.ABORT), value)
    assert end_transaction(batch, 0, read_header(batch)) == EndTransactionMarker(False, 12)


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        (b"\0\0\0", b"\0\0\0\0\0\1", "Must have at least 4 bytes, but found only 3"),
        (b"\xff\xff\0\0", b"\0\0\0\0\0\1", "Invalid version found for control record: -1"),
        (control_key(ControlType.LEADER_CHANGE), b"", "Invalid control record type .* LEADER_CHANGE"),
        (control_key(ControlType.COMMIT), b"\0\0\0", "truncated"),
        (
            control_key(ControlType.COMMIT),
            b"\xff\xff\0\0\0\1",
            "Invalid version found for end transaction marker",
        ),
    ],
)
def test_an_invalid_marker_is_rejected(key: bytes, value: bytes, message: str) -> None:
    batch = a_control_batch(key, value)
    with pytest.raises(InvalidRecord, match=message):
        end_transaction(batch, 0, read_header(batch))


def test_an_unrecognized_control_type_decodes_as_unknown() -> None:
    assert control_type(Record(0, 0, b"\0\0\0\x63", b"")) is ControlType.UNKNOWN
