"""Tests that `log.cleaner.io.max.bytes.per.second` limits the bytes that compaction reads and writes."""

import asyncio

from ottla.client.core.admin.topics import create_topic
from ottla.client.producer import Producer
from ottla.sim.checkers.whole_node import partitions_of
from tests.sim.small_cluster import SmallCluster, in_a_cluster


def test_compaction_respects_its_throughput_limit() -> None:
    async def check(cluster: SmallCluster) -> None:
        configs = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000"}
        await cluster.client.call(create_topic("table", assignment={0: [2]}, configs=configs))
        async with Producer(**cluster.members.settings("writer")) as producer:
            await producer.send("table", bytes(20_000), key=b"key")
            await producer.send("table", b"small", key=b"key")
        (partition,) = partitions_of(cluster.members.brokers[0].running).of_topic("table")
        await asyncio.sleep(4)  # compaction reads the records twice
        assert partition.log.size > 20_000
        await asyncio.sleep(2)
        assert partition.log.size < 1_000

    in_a_cluster(check, {"log.cleaner.io.max.bytes.per.second": "10000", "log.cleaner.backoff.ms": "200"})
