"""Tests that uploads count as behind if they fail or can't keep up, but not if the topic is configured to
delay them."""

import pytest

from ottla.overview.disks import Disk
from ottla.overview.tier_findings import forecast_full_disk
from ottla.overview.tiering.copies import Copy, PartitionCopies
from ottla.overview.tiering.tiers import STALLED_MS, is_behind
from ottla.protocol.ids import TopicPartition

GIB = 2**30
NOW_MS = 10 * STALLED_MS
FAILING = PartitionCopies(trying_since_ms=NOW_MS - STALLED_MS, tried_offset=199)
COPIED = PartitionCopies({b"old": Copy(99, 50 * GIB, True), b"new": Copy(199, 2 * GIB, True)})


@pytest.mark.parametrize(
    ("copies", "config", "local_gib", "expected"),
    [
        (FAILING, {}, 0, True),
        (FAILING, {"remote.copy.lag.ms": "-1"}, 0, True),
        (FAILING, {"remote.log.copy.disable": "true"}, 9, False),
        (PartitionCopies(trying_since_ms=NOW_MS - 1, tried_offset=199), {}, 0, False),
        (PartitionCopies(trying_since_ms=1, tried_offset=99), {}, 0, False),  # these records are deleted
        (COPIED, {}, 5, False),
        (COPIED, {}, 6, True),
        (COPIED, {"remote.copy.lag.ms": "60000"}, 9, False),
        (COPIED, {"remote.copy.lag.ms": "-1", "remote.copy.lag.bytes": str(GIB)}, 6, False),
        (COPIED, {"remote.copy.lag.ms": "-1", "remote.copy.lag.bytes": str(GIB)}, 7, True),
    ],
)
def test_uploads_count_as_behind_only_for_failures_and_unintended_backlogs(
    copies: PartitionCopies, config: dict[str, str], local_gib: int, expected: bool
) -> None:
    config = {"segment.bytes": str(GIB), **config}
    assert is_behind(copies, config, 100, local_size=local_gib * GIB, now_ms=NOW_MS) == expected


def test_the_forecast_names_the_disk_that_fills_first() -> None:
    first, second = TopicPartition("vitals", 0), TopicPartition("vitals", 1)
    disks = [
        Disk(1, "/one", False, None, 30_000_000, {first: 1}),
        Disk(2, "/two", False, None, 36_000_000, {first: 1, second: 1}),
        Disk(3, "/full", False, None, 1, {}),
    ]
    assert forecast_full_disk(disks, {first: 1, second: 1}) == [
        "Without uploads, they will fill the disk for /two on broker 2 in about 5 h."
    ]
    assert forecast_full_disk(disks, {}) == []
