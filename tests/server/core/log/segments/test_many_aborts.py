"""Earlier aborted transactions don't slow down reads or take up memory."""

import gc
import sys
from collections.abc import Callable
from random import Random
from typing import Any

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.transaction_index import (
    AbortedTransaction,
    TransactionIndex,
    collect_aborted,
)
from tests.server.core.log.a_log import a_log, a_transactional_batch, at, opened, put, put_marker
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.tiering.a_tier import Store


def a_log_with_aborts(count: int, disk: MemoryDisk) -> PartitionLog:
    log = a_log(disk, remote_storage_enable=True, local_retention_bytes=0)
    for sequence in range(count):
        put(log, a_transactional_batch(b"x", producer=7, sequence=sequence))
        put_marker(log, producer=7, committed=False)
    log.roll(at())
    log.sync()
    return log


def count_lines(work: Callable[[], object]) -> int:
    """Return roughly how many lines of Python `work` executes."""
    count = 0

    def trace(*_: object) -> Any:
        nonlocal count
        count += 1
        return trace

    previous = sys.gettrace()
    gc.disable()  # finalizers would be counted too
    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(previous)
        gc.enable()
    return count


@pytest.mark.interpreted
@pytest.mark.parametrize("is_remote", [False, True], ids=["local", "remote"])
def test_a_read_does_not_scan_earlier_aborts(is_remote: bool) -> None:
    def cost_after(count: int) -> int:
        log = a_log_with_aborts(count, MemoryDisk())
        if is_remote:
            store = Store()
            store.copy(log)
            store.serve(log)
        start = Offset(log.log_end_offset - 2)
        assert log.aborted_transactions(start, log.log_end_offset) == [(7, start)]
        return count_lines(lambda: log.aborted_transactions(start, log.log_end_offset))

    assert cost_after(500) < 2 * cost_after(50)


@pytest.mark.parametrize("is_reopened", [False, True], ids=["written", "loaded"])
def test_an_index_keeps_no_entries_in_memory(is_reopened: bool) -> None:
    disk = MemoryDisk()
    log = a_log_with_aborts(300, disk)
    if is_reopened:
        log.close(at())
        log, _ = opened(disk, clean=True)

    assert len(log.aborted_transactions(Offset(0), log.log_end_offset)) == 300
    fields = gc.get_referents(log.segments.first.transactions)
    assert sum(sys.getsizeof(field) for field in fields if field is not TransactionIndex) < 1000


def test_a_search_finds_the_same_transactions_as_a_full_scan() -> None:
    random = Random(1)
    entries = [AbortedTransaction(at, at - random.randrange(1, 30), at, at - 30) for at in range(30, 900, 3)]
    index = TransactionIndex(MemoryDisk(), "/d/0.txnindex", 0)
    for entry in entries:
        index.append(entry)
    index.truncate_to(600)  # the file still contains the removed entries

    for start in range(0, 620, 2):
        end = start + random.randrange(1, 300)
        expected = [
            entry for entry in entries if start <= entry.last_offset < 600 and entry.first_offset < end
        ]
        assert collect_aborted(index.entries_from(start), start, end)[0] == expected
