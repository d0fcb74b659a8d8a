"""Tests that pages stay fast and the console's memory use stays low in a large cluster."""

import asyncio
import time
from contextlib import closing
from pathlib import Path
from statistics import median

import pytest

from ottla.client import Admin, Producer
from ottla.protocol.ids import TopicPartition
from ottla.testing.loop_thread import LoopThread
from tests.support.console import console
from tests.support.nodes.ottla_node import ottla_node
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
TOPICS, PARTITIONS, GROUPS = 1_000, 10, 1_000


async def fill(bootstrap: str) -> None:
    """Let each group be one record behind in each partition of its own topic."""
    async with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
        for number in range(TOPICS):
            await admin.create_topic(f"topic-{number}", partitions=PARTITIONS)
        for number in range(GROUPS):
            names = [TopicPartition(f"topic-{number}", each) for each in range(PARTITIONS)]
            await asyncio.gather(
                *(producer.send(topic, b"x", partition=partition) for topic, partition in names)
            )
            await admin.alter_group_offsets(f"group-{number}", dict.fromkeys(names, 0))


def resident_mb() -> float:
    """The console runs in this process."""
    return int(Path("/proc/self/statm").read_text().split()[1]) * 4096 / 1e6


@pytest.mark.alone
def test_pages_load_within_a_second_with_1000_groups_and_10000_partitions(tmp_path: Path) -> None:
    with ottla_node(tmp_path) as kafka, closing(LoopThread()) as loop:
        loop.run(fill(kafka.bootstrap))
        with console(kafka.bootstrap) as visitor:
            wait_until(lambda: "1,000 rows" in visitor.get("/groups").text, timeout_s=60)
            before = resident_mb()
            for path in (
                *(
                    "/",
                    "/map",
                    "/topics?sort=-size",
                    "/topics/topic-7",
                    "/topics/topic-7/messages",
                    "/transactions",
                ),
                "/groups?sort=-behind",
                "/groups/group-7",
                "/groups/group-7/offsets?to=latest",
                "/topics/topic-7/why",
                "/metrics",
            ):
                durations_s = []
                for _ in range(5):
                    began_s = time.monotonic()
                    assert visitor.get(path).status == 200
                    durations_s.append(time.monotonic() - began_s)
                assert median(durations_s) < 1, (path, durations_s)
            assert resident_mb() < before + 100
