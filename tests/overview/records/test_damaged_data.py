"""Tests that damaged data is reported as damaged, and not as deleted or unavailable."""

from pathlib import Path

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.single_record import read_record
from tests.overview.records.topics import read_all, with_cluster
from tests.support.damaged_topic import PLACES, TOPIC, damaged_topic


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("is_backwards", [False, True])
def test_a_scan_says_that_the_partition_is_damaged(tmp_path: Path, place: str, is_backwards: bool) -> None:
    with damaged_topic(tmp_path, place) as kafka:
        step = read_all(kafka.bootstrap, TOPIC, is_backwards=is_backwards, offset=3)

    assert [str(notice) for notice in step.notices] == [
        "Partition 0 has damaged data. The rest of it was skipped."
    ]


@pytest.mark.parametrize("place", PLACES)
def test_reading_the_damaged_record_says_that_it_is_damaged(tmp_path: Path, place: str) -> None:
    async def read(cluster: Cluster) -> None:
        await read_record(await Leaders.of(cluster, TOPIC), 0, 3)

    with damaged_topic(tmp_path, place) as kafka, pytest.raises(ReadRefused, match="is damaged"):
        with_cluster(kafka.bootstrap, read)
