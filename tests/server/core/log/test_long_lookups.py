"""Imported records with old timestamps have no entries in the time index, so a lookup scans them in steps."""

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.work import WorkBudget
from ottla.server.core.log.files.disk_waits import PAUSE
from ottla.server.core.log.offset_lookup import FoundOffset, LogGone
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import START_MS, a_batch, a_log, at, put, run
from tests.server.core.tiering.a_tier import Store

local_and_remote = pytest.mark.parametrize("is_remote", [False, True], ids=["local", "remote"])


def a_log_with_imports(count: int, *, is_remote: bool = False) -> PartitionLog:
    """Return a log with a record at the time 10, `count` older ones, and one at the time 20."""
    log = a_log(remote_storage_enable=is_remote, local_retention_bytes=0)
    for batch in [a_batch(b"x", ms=10), *[a_batch(b"x")] * count, a_batch(b"x", ms=20)]:
        put(log, batch.copy())
    log.roll(at())
    log.sync()
    if is_remote:
        store = Store()
        store.copy(log)
        store.serve(log)
    return log


@local_and_remote
@pytest.mark.parametrize(("count", "pauses"), [(999, 0), (1000, 1), (2500, 2)])
def test_a_scan_pauses_after_every_thousand_batches(count: int, pauses: int, is_remote: bool) -> None:
    log = a_log_with_imports(count, is_remote=is_remote)
    found, waits = run(log.offset_for_timestamp(START_MS + 15, WorkBudget()))
    assert found == FoundOffset(START_MS + 20, count + 1, 0)
    assert waits == [PAUSE] * pauses


@local_and_remote
def test_the_max_timestamp_is_found_without_a_long_scan(is_remote: bool) -> None:
    allowance = WorkBudget()
    found, waits = run(a_log_with_imports(2500, is_remote=is_remote).offset_of_max_timestamp(allowance))
    assert (found, waits) == (FoundOffset(START_MS + 20, 2501, 0), [])
    assert allowance.steps > 0.95 * WorkBudget.steps


def test_short_scans_in_one_request_share_a_single_work_budget() -> None:
    log = a_log_with_imports(900)
    allowance = WorkBudget()
    assert any(run(log.offset_for_timestamp(START_MS + 15, allowance))[1] for _ in range(5))


def test_a_scan_fails_if_the_scanned_records_are_replaced() -> None:
    log = a_log_with_imports(1100)
    steps = log.offset_for_timestamp(START_MS + 15, WorkBudget())
    next(steps)

    log.truncate_to(Offset(5), at())
    put(log, a_batch(b"x", ms=15))

    with pytest.raises(LogGone):
        next(steps)
