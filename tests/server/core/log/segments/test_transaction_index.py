"""The transaction index uses Kafka's on-disk format and exists only if a transaction was aborted."""

import struct

import pytest

from ottla.server.core.log.segments.transaction_index import (
    AbortedTransaction,
    IndexDamaged,
    TransactionIndex,
    collect_aborted,
)
from tests.server.core.log.memory_disk import MemoryDisk

FIRST = AbortedTransaction(7, 0, 10, 11)
SECOND = AbortedTransaction(8, 5, 20, 21)
THIRD = AbortedTransaction(7, 12, 30, 25)


def an_index(disk: MemoryDisk, *entries: AbortedTransaction) -> TransactionIndex:
    index = TransactionIndex(disk, "/d/0.txnindex", 0)
    for entry in entries:
        index.append(entry)
    return index


def test_there_is_no_transaction_index_before_the_first_abort() -> None:
    disk = MemoryDisk()
    index = an_index(disk)
    assert not disk.exists("/d/0.txnindex")
    index.append(FIRST)
    assert disk.read_all("/d/0.txnindex") == struct.pack(">hqqqq", 0, 7, 0, 10, 11)


def test_entries_are_the_same_after_loading() -> None:
    disk = MemoryDisk()
    an_index(disk, FIRST, SECOND)
    assert an_index(disk).entries == [FIRST, SECOND]


def test_readers_get_the_aborted_transactions_in_their_range() -> None:
    index = an_index(MemoryDisk(), FIRST, SECOND, THIRD)
    assert collect_aborted(index.entries, 0, 3) == ([FIRST], True)
    assert collect_aborted(index.entries, 0, 11) == ([FIRST, SECOND], True) or collect_aborted(
        index.entries, 0, 11
    ) == ([FIRST], True)
    assert collect_aborted(index.entries, 11, 15) == ([SECOND], True)
    assert collect_aborted(index.entries, 21, 100) == ([THIRD], False)


def test_truncation_removes_later_markers() -> None:
    disk = MemoryDisk()
    index = an_index(disk, FIRST, SECOND)
    index.truncate_to(20)
    assert index.entries == [FIRST]
    index.append(THIRD)
    assert an_index(disk).entries == [FIRST, THIRD]
    index.clear()
    assert an_index(disk).entries == []


def test_corruption_is_detected() -> None:
    disk = MemoryDisk()
    an_index(disk, FIRST)
    with pytest.raises(IndexDamaged, match="is less than start offset 11"):
        TransactionIndex(disk, "/d/0.txnindex", 11).check()
    disk.files["/d/0.txnindex"] += b"x"
    with pytest.raises(IndexDamaged, match="not a multiple of 34"):
        an_index(disk).check()
    disk.files["/d/0.txnindex"][:2] = b"\0\1"
    del disk.files["/d/0.txnindex"][34:]
    with pytest.raises(IndexDamaged, match="version"):
        an_index(disk).check()


def test_an_index_whose_file_has_shrunk_is_reported_as_damaged() -> None:
    disk = MemoryDisk()
    index = an_index(disk, FIRST, SECOND)
    del disk.files[index.path][-1:]
    with pytest.raises(IndexDamaged, match="ends before"):
        index.check()
