"""Tests for responses from a non-leader broker, and for followers whose leader doesn't respond."""

import signal
from pathlib import Path

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.served import Served
from tests.support.waiting import wait_until


def test_a_broker_that_is_not_the_leader_returns_the_current_leader(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        Replicated(cluster.bootstrap).create(replicas=[1])
        one, two = cluster.nodes_with("broker")
        assert two.process is not None
        other = Served(two.port, two.process)
        wait_until(lambda: other.metadata("orders").topics[0].partitions, "the topic on the second broker")
        batch = bytes(build_batch([Record(0, 0, None, b"x")]))
        data = TopicProduceData(name="orders", partition_data=[PartitionProduceData(index=0, records=batch)])
        request = ProduceRequest(acks=-1, timeout_ms=5_000, topic_data=[data])
        response = other.ask(request, 10)
        partition = response.responses[0].partition_responses[0]
        assert partition.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert (partition.current_leader.leader_id, partition.current_leader.leader_epoch) == (1, 0)
        assert [(endpoint.node_id, endpoint.port) for endpoint in response.node_endpoints] == [(1, one.port)]


def test_replica_socket_timeout_ms_limits_how_long_followers_wait_for_the_leader(tmp_path: Path) -> None:
    properties = {"replica.socket.timeout.ms": "2000", "broker.session.timeout.ms": "120000"}
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=properties) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2])
        orders.produce([1])  # the follower is connected
        leader, follower = cluster.nodes_with("broker")
        leader.send(signal.SIGSTOP)
        timeout_message = (
            f"Error sending fetch request to the leader: No response from 127.0.0.1:{leader.port} within 2 s"
        )
        wait_until(lambda: timeout_message in follower.output.read_text(), "the timeout of the follower")
