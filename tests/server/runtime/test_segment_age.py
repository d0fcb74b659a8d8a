"""Tests that the age of records without timestamps comes from the last write to their file."""

import os
from pathlib import Path

from ottla.protocol.ids import LeaderEpoch, TopicPartition
from ottla.protocol.records.batch import NO_TIMESTAMP
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.disk.local_disk import LocalDisk
from tests.server.core.log.memory_disk import CountingEntropy

OPENED = Now(0, 1_700_000_000_000)
WRITTEN_S = 1_700_500_000


def fail(path: str, error: OSError) -> None:
    raise error


def test_a_segment_without_timestamps_is_aged_from_its_last_write(tmp_path: Path) -> None:
    log = PartitionLog.create(
        LocalDisk(fail),
        f"{tmp_path}/t-0",
        TopicPartition("t", 0),
        LogConfig(),
        entropy=CountingEntropy(),
        now=OPENED,
    )
    log.append(build_batch([Record(0, NO_TIMESTAMP, None, b"v")]), leader_epoch=LeaderEpoch(0), now=OPENED)
    segment = log.segments.active
    os.utime(segment.file.path, (WRITTEN_S, WRITTEN_S))
    age_from_ms = segment.largest_timestamp
    for file in segment.files:
        file.close()
    assert age_from_ms == WRITTEN_S * 1000
