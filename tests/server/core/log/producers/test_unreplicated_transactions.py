"""A log remembers a completed transaction only until its marker is replicated."""

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import a_log, a_transactional_batch, opened, put, put_marker
from tests.server.core.log.memory_disk import MemoryDisk


def commit_transactions(log: PartitionLog, count: int, producer: int = 1) -> None:
    for sequence in range(count):
        put(log, a_transactional_batch(b"x", producer=producer, sequence=sequence))
        put_marker(log, producer=producer, committed=True)


def test_a_log_without_readers_forgets_replicated_transactions() -> None:
    log = a_log()
    commit_transactions(log, 10)

    log.on_high_watermark(Offset(19))

    assert log.first_unstable_offset == 18


@pytest.mark.parametrize(("checkpointed", "first_unstable"), [(0, 0), (17, 16), (18, 18), (20, None)])
def test_recovery_remembers_only_markers_at_or_above_the_checkpointed_high_watermark(
    checkpointed: int, first_unstable: int | None
) -> None:
    commit_transactions(a_log(disk := MemoryDisk()), 10)

    log, _ = opened(disk, high_watermark=checkpointed)

    assert log.first_unstable_offset == first_unstable


def test_a_checkpoint_beyond_the_recovered_log_does_not_commit_new_markers() -> None:
    commit_transactions(a_log(disk := MemoryDisk()), 1)
    log, _ = opened(disk, high_watermark=100)

    commit_transactions(log, 1, producer=2)

    assert log.last_stable_offset(Offset(3)) == 2
