"""Tests for a rolling restart of a cluster with a very large number of partitions."""

from functools import partial
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.nodes.our_cluster import START_S, OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until

_TOPICS, _PARTITIONS_EACH = 20, 1_000


def _has_logs(cluster: OurCluster, topic: str) -> bool:
    names = (f"data/{topic}-{index}" for index in reversed(range(_PARTITIONS_EACH)))
    return all((node.directory / name).exists() for name in names for node in cluster.nodes.values())


def _is_in_sync(admin: AdminClient) -> bool:
    topics = admin.list_topics(timeout=START_S).topics.values()
    full = sum(len(each.isrs) == 3 for topic in topics for each in topic.partitions.values())
    return full > _TOPICS * _PARTITIONS_EACH  # with the partition of the orders


@pytest.mark.slow
@pytest.mark.timeout(1_800)
def test_busy_brokers_hand_over_their_partitions_and_are_not_fenced_as_dead(tmp_path: Path) -> None:
    with our_cluster(tmp_path, combined=3) as cluster:
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2, 3], min_insync_replicas="2")
        for number in range(_TOPICS):
            topic = NewTopic(f"wide-{number}", _PARTITIONS_EACH, 3)
            failure = admin.create_topics([topic], request_timeout=START_S)[topic.topic].exception()
            # If the controller changes, the next one gets the request again.
            assert failure is None or "TOPIC_ALREADY_EXISTS" in str(failure)
            wait_until(partial(_has_logs, cluster, topic.topic), "the logs of the topic", interval_s=0.2)
        sent = orders.produce([0])
        for node_id, node in cluster.nodes.items():
            node.stop(START_S)
            node.start(START_S)
            wait_until(lambda: _is_in_sync(admin), "all replicas in sync", timeout_s=START_S, interval_s=2)
            sent += orders.produce([node_id])
        assert orders.consume(len(sent)) == sent
        lines = [line for node in cluster.nodes.values() for line in node.output.read_text().splitlines()]
    assert not [line for line in lines if "Fencing broker" in line or "without a handover" in line]
