"""Tests for ending a transaction while one of its partitions has no leader. Apache Kafka skips the marker."""

import asyncio
from contextlib import nullcontext
from pathlib import Path

import pytest

from ottla.client import Admin, Producer
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.protocol.ids import TopicPartition
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
TRANSACTIONS, GROUPS, CONTROLLER = 1, 2, 101
"""Node ids: each kind of coordinator has its own broker."""
PROPERTIES = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
ORDERS = TopicPartition("orders", 0)
STABLE_WITHIN_MS = 20_000


@pytest.mark.parametrize("system", ["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))])
def test_aborted_offsets_stay_unstable_only_in_apache_kafka(tmp_path: Path, system: str) -> None:
    """If this fails with a new release of Apache Kafka, KAFKA-20734 is fixed: remove it from the docs."""
    apache = {TRANSACTIONS, GROUPS, CONTROLLER} if system == "apache" else ()

    async def work(cluster: OurCluster) -> None:
        async with Admin(bootstrap_servers=cluster.bootstrap) as admin:
            await admin.create_topic(ORDERS.topic, assignment={0: [TRANSACTIONS]})
            await admin.create_topic("__transaction_state", assignment={0: [TRANSACTIONS]})
            await admin.create_topic("__consumer_offsets", assignment={0: [GROUPS]})
            await abort_without_group_coordinator(cluster)
            assert await admin.fetch_group_offsets("billing", [ORDERS]) == {}
            stable = fetch_offsets("billing", [ORDERS], require_stable=True)
            with pytest.raises(CallTimedOut) if apache else nullcontext():
                assert await cluster_of(admin).call(stable, STABLE_WITHIN_MS) == {}
            if apache:
                assert (await admin.describe_transaction("billing-1")).state == "CompleteAbort"

    with our_cluster(tmp_path, controllers=1, brokers=2, apache=apache, properties=PROPERTIES) as cluster:
        asyncio.run(work(cluster))


async def abort_without_group_coordinator(cluster: OurCluster) -> None:
    """Send an offset in a transaction, and abort it while the broker of the group is down."""
    bootstrap = cluster.nodes[TRANSACTIONS].bootstrap
    async with Producer(bootstrap_servers=bootstrap, transactional_id="billing-1") as producer:
        producer.begin_transaction()
        await producer.send_offsets(ConsumerGroupMetadata("billing"), {ORDERS: 1})
        cluster.nodes[GROUPS].kill()
        offsets = Replicated(bootstrap, "__consumer_offsets")
        await asyncio.to_thread(wait_until, lambda: offsets.leader == -1, "a partition without a leader")
        await producer.abort_transaction()
    await asyncio.to_thread(cluster.start_stopped)
