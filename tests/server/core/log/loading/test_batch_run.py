"""Recovery skips most small batches but still rebuilds the same state as appending them did."""

from random import Random

import pytest

from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import a_log, an_idempotent_batch, opened, put, put_marker
from tests.server.core.log.memory_disk import MemoryDisk


def _state(log: PartitionLog) -> object:
    segment = log.segments.active
    segment.become_inactive()
    files = [file.read(0, file.size()) for file in segment.files]
    return files, segment.bytes_until_index_entry, sorted(log.producers()), log.epochs.entries()


@pytest.mark.parametrize("index_interval", [0, 70, 140, 1000, 4096])
@pytest.mark.parametrize("marker_rate", [0.03, 0.9])
def test_a_recovered_log_equals_the_log_that_was_written(index_interval: int, marker_rate: float) -> None:
    random = Random(index_interval)
    log = a_log(disk := MemoryDisk(), index_interval_bytes=index_interval)
    sequences = [0] * 4
    for number in range(600):
        producer = random.randrange(4)
        is_transactional = producer < 2
        if is_transactional and random.random() < marker_rate:
            put_marker(log, producer=producer, committed=random.random() < 0.5, leader_epoch=number // 250)
        batch = an_idempotent_batch(
            b"xy",
            producer=producer,
            sequence=sequences[producer],
            transactional=is_transactional,
            ms=number + random.randrange(50),
        )
        put(log, batch, epoch=number // 250)
        sequences[producer] += 1
    written = _state(log)
    recovered, _ = opened(disk, index_interval_bytes=index_interval)
    assert _state(recovered) == written
