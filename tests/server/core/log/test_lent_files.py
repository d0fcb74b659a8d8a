"""A truncation replaces a file instead of shortening it, if the removed bytes were lent to a socket."""

import pytest

from ottla.protocol.ids import Offset
from tests.server.core.log.a_log import FOLDER, a_log, at, put_each
from tests.server.core.log.slow_disk import SlowDisk


@pytest.mark.parametrize("value_bytes", [1, 700_000])
def test_a_lent_file_is_replaced_by_a_synced_copy_of_the_remaining_records(value_bytes: int) -> None:
    log = a_log(disk := SlowDisk())
    segment = log.segments.active
    put_each(log, [b"a" * value_bytes, b"b" * value_bytes])
    remaining = disk.read_all(segment.file.path)
    put_each(log, [b"removed"])
    lent = disk.files[segment.file.path]
    segment.lent_end = segment.size

    log.truncate_to(Offset(2), at())

    assert disk.read_all(segment.file.path) == remaining
    assert b"removed" in lent
    (copy,) = disk.renamed
    assert copy in disk.synced


def test_records_that_were_appended_after_the_copy_are_truncated_in_place() -> None:
    log = a_log(disk := SlowDisk())
    put_each(log, [b"kept", b"lent"])
    log.segments.active.lent_end = log.size
    log.truncate_to(Offset(1), at())
    disk.renamed.clear()

    put_each(log, [b"never sent"])
    log.truncate_to(Offset(1), at())

    assert disk.renamed == []
    assert not any(name.endswith(".txnindex") for name in disk.list(FOLDER))
