"""Tests that a broker with several log directories tells the controller where its replicas are."""

import asyncio
from collections import Counter
from typing import Any

import pytest

from ottla.client.core.admin.reassignments import alter_log_dirs
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.assign_replicas_to_dirs_request import AssignReplicasToDirsRequest
from ottla.server.runtime.peers.controller_channel import ControllerChannel
from ottla.server.runtime.peers.directory_assignments import DirectoryAssignments
from tests.sim.planted.planting import instead
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster


@pytest.mark.integration
def test_an_accepted_assignment_is_not_sent_again_even_before_the_metadata_shows_it() -> None:
    sent = Counter[int]()
    request = ControllerChannel.request

    async def count_and_request(
        channel: ControllerChannel, message: Message, *given: Any, **options: Any
    ) -> Any:
        if isinstance(message, AssignReplicasToDirsRequest):
            sent[message.broker_id] += 1
        return await request(channel, message, *given, **options)

    async def check(cluster: SmallCluster) -> None:
        assert sent == dict.fromkeys((broker.config.node_id for broker in cluster.brokers), 1)

        # Metadata that shows an assignment also ends its retries, so keep it from the broker.
        broker = cluster.brokers[0]
        with instead(DirectoryAssignments, "publish", lambda *_: None):
            await cluster.client.call(alter_log_dirs(broker.config.node_id, {ORDERS: "/two"}))
            await asyncio.sleep(5)
        assert sent[broker.config.node_id] == 2

    with instead(ControllerChannel, "request", count_and_request):
        in_a_cluster(check, {"log.dirs": "/one,/two"})
