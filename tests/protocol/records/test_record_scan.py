"""Tests for the compiled and interpreted forms of the record scanner."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.records import record_scan, record_spans
from ottla.protocol.records.batch import read_header
from ottla.protocol.records.batch_builder import assemble, build_batch
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.record_encoding import put_record
from ottla.protocol.records.records import Record, find_spans
from tests.support.interpreted import interpreted, needs_compiled

_LONGS = st.integers(-(2**63), 2**63 - 1) | st.sampled_from([-(2**63), 2**63 - 1, -1, 0, 2**62])
# The large sizes move the ends of the scan's windows into later fields.
_FIELDS = (
    st.none() | st.binary(max_size=20) | (st.integers(225, 260) | st.integers(32_735, 32_770)).map(bytes)
)
_HEADERS = st.lists(st.tuples(st.text(max_size=3), _FIELDS), max_size=3)
_RECORDS = st.lists(st.tuples(_LONGS, _FIELDS, _FIELDS, _HEADERS), min_size=1, max_size=5)
_DAMAGE = st.tuples(
    st.integers(-40, 40), st.integers(0, 3), st.binary(max_size=2) | st.integers(1, 11).map(b"\xff".__mul__)
)

_INTERPRETED = interpreted(record_scan.__name__)


def encoded(content: list[Any]) -> bytearray:
    data = bytearray()
    for offset, (timestamp_delta, key, value, headers) in enumerate(content):
        put_record(data, timestamp_delta, offset, key, value, headers)
    return data


def damaged(content: list[Any], damages: list[tuple[int, int, bytes]]) -> bytes:
    data = encoded(content)
    for at, removed, inserted in damages:
        start = at % (len(data) + 1)
        data[start : start + removed] = inserted
    return bytes(data)


def scanned(
    form: Any, data: bytes | bytearray, count: int, size_max: int = 2**31
) -> tuple[int, int, bool] | str:
    """Return the findings of a scan, or its error."""
    scan = form(memoryview(data), 0, count, size_max)
    try:
        while not scan.is_complete:
            scan.advance()
    except InvalidRecord as invalid:
        return str(invalid)
    return scan.timestamp_delta_min, scan.timestamp_delta_max, scan.has_null_key


@settings(max_examples=50, deadline=None)
@given(_RECORDS)
def test_both_scanners_find_the_timestamps_and_null_keys_in_valid_records(content: list[Any]) -> None:
    deltas = [record[0] for record in content]
    expected = min(deltas), max(deltas), any(record[1] is None for record in content)
    for form in (_INTERPRETED.RecordScan, record_scan.RecordScan):
        assert scanned(form, encoded(content), len(content)) == expected


@needs_compiled
@settings(max_examples=300, deadline=None)
@given(
    _RECORDS, st.lists(_DAMAGE, max_size=2), st.sampled_from([0, 0, 0, 1, -1]), st.sampled_from([40, 2**31])
)
def test_both_scanners_agree_on_corrupt_records(
    content: list[Any], damages: list[Any], count_error: int, size_max: int
) -> None:
    assert record_scan.RecordScan is not _INTERPRETED.RecordScan
    arguments = damaged(content, damages), len(content) + count_error, size_max
    assert scanned(record_scan.RecordScan, *arguments) == scanned(_INTERPRETED.RecordScan, *arguments)


@settings(max_examples=100, deadline=None)
@given(st.lists(_LONGS | st.integers(0, 3), min_size=5, max_size=5), st.booleans())
def test_both_scanners_agree_on_plain_batches_with_arbitrary_timestamps(
    times: list[int], needs_keys: bool
) -> None:
    base, delta, largest, earliest, latest = times
    header = read_header(build_batch([Record(0, 0, None, None)]))
    header = header._replace(base_timestamp=base, max_timestamp=largest)
    batch = assemble(header, encoded([(delta, None, None, [])]))
    is_valid = base + delta == largest and max(earliest, 0) <= largest <= latest and not needs_keys
    for scan in (_INTERPRETED.scan_plain_batch, record_scan.scan_plain_batch):
        assert scan(batch, read_header(batch), earliest, latest, needs_keys) == is_valid


@pytest.mark.parametrize(
    "form", [_INTERPRETED.RecordScan, record_scan.RecordScan], ids=["interpreted", "in use"]
)
def test_the_decoder_can_read_whatever_the_scanner_accepts(form: Any) -> None:
    valid = encoded([(0, b"k", b"v", [("h", None), ("", b"x")]), (300, None, None, [])])
    for at in range(len(valid)):
        assert isinstance(scanned(form, valid[:at], 2), str)
        for byte in range(256):
            data = bytes(valid[:at] + bytes([byte]) + valid[at + 1 :])
            if not isinstance(scanned(form, data, 2), str):
                assert [span.offset_delta for span in find_spans(data, 2)] == [0, 1]


def found_spans(form: Any, data: bytes, count: int) -> list[tuple[object, ...]] | type[Exception]:
    try:
        found = form.read_spans(data, 0, count)
    except (InvalidRecord, IndexError) as error:
        return type(error)
    return [(each.timestamp_delta, each.key_in(data), each.value_in(data), each.end) for each in found]


@needs_compiled
@settings(max_examples=200, deadline=None)
@given(_RECORDS, st.lists(_DAMAGE, max_size=2))
def test_both_scanners_find_the_same_spans_in_corrupt_records(content: list[Any], damages: list[Any]) -> None:
    arguments = damaged(content, damages), len(content)
    assert found_spans(record_spans, *arguments) == found_spans(
        interpreted(record_spans.__name__), *arguments
    )
