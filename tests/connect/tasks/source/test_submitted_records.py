"""Tests for tracking a source's offsets."""

from itertools import permutations

import pytest

from ottla.connect.core.source_offsets import Position, SourceOffset
from ottla.connect.core.submitted_records import Submitted, SubmittedRecords

A, B = {"file": "a", "host": 1}, {"file": "b"}


def submit(records: SubmittedRecords, partition: Position, line: int | None) -> Submitted:
    record = Submitted(None if line is None else {"line": line}, True, lambda: line, False)
    records.submit(partition, record)
    return record


@pytest.mark.parametrize("order", list(permutations(range(4))))
def test_offsets_and_callbacks_follow_the_contiguous_prefix_of_acknowledgements(
    order: tuple[int, ...],
) -> None:
    records = SubmittedRecords([])
    submitted = [submit(records, A, line) for line in range(4)]
    called, stored = list[object](), -1
    for count, index in enumerate(order, 1):
        submitted[index].is_acknowledged = True
        called += [each() for each in records.advance()]
        for _, offset in records.take_offsets().values():
            stored = (offset or {})["line"]
        prefix = min({0, 1, 2, 3, 4} - set(order[:count]))
        assert (stored, called, records.count) == (prefix - 1, list(range(prefix)), 4 - prefix)


def test_source_partitions_advance_independently_and_ignore_field_order() -> None:
    records = SubmittedRecords([SourceOffset(dict(reversed(A.items())), {"line": 1})])
    assert records.offset(A) == {"line": 1}
    submit(records, A, 2)
    submit(records, B, 7).is_acknowledged = True
    records.advance()
    assert list(records.take_offsets().values()) == [SourceOffset(B, {"line": 7})]
    assert records.offsets() == [(A, {"line": 2}), (B, {"line": 7})]


def test_an_offset_that_several_records_share_is_stored_only_with_the_last() -> None:
    records = SubmittedRecords([])
    page, _, next_page = (
        [submit(records, A, 1) for _ in range(3)],
        submit(records, B, 1),
        submit(records, A, 2),
    )

    stored = []
    for record in [*page, next_page]:
        record.is_acknowledged = True
        records.advance()
        stored.append([offset for _, offset in records.take_offsets().values()])
    assert stored == [[], [], [{"line": 1}], [{"line": 2}]]


def test_a_deleted_offset_is_stored_as_none_and_forgotten() -> None:
    records = SubmittedRecords([SourceOffset(A, {"line": 1})])
    submit(records, A, None).is_acknowledged = True
    records.advance()
    assert (list(records.take_offsets().values()), records.offsets()) == ([SourceOffset(A, None)], [])


def test_a_rollback_discards_offsets_that_have_not_been_taken_for_commit() -> None:
    records = SubmittedRecords([SourceOffset(A, {"line": 1})])
    submit(records, A, 2).is_acknowledged = True
    records.advance()
    submit(records, B, 1)
    records.roll_back()
    assert (records.offsets(), records.take_offsets(), records.count) == ([(A, {"line": 1})], {}, 0)


def test_an_offset_counts_as_stored_only_after_the_worker_confirms_it() -> None:
    records = SubmittedRecords([SourceOffset(A, {"line": 1})])
    submit(records, A, 2).is_acknowledged = True
    records.advance()
    taken = records.take_offsets()
    assert records.stored_offset(A) == {"line": 1}
    records.mark_stored(taken)
    assert (records.stored_offset(A), records.stored_offset(B)) == ({"line": 2}, None)
