"""Tests that a quota delays only the client that exceeded it, and retains no state for closed connections."""

import asyncio
from functools import partial

import pytest

from ottla.net.channel import Channel
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import alter_client_quotas_request as quotas
from ottla.protocol.wire.messages.alter_partition_request import AlterPartitionRequest
from ottla.protocol.wire.messages.begin_quorum_epoch_request import BeginQuorumEpochRequest
from ottla.protocol.wire.messages.end_quorum_epoch_request import EndQuorumEpochRequest
from ottla.protocol.wire.messages.fetch_snapshot_request import FetchSnapshotRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.messages.vote_request import VoteRequest
from ottla.server.requests.throttler import Throttler
from ottla.sim.cluster.members import CONTROLLER_PORT, Members
from tests.server.requests.hostile.secured_cluster import connect, pipeline_of, run_secured


async def _limit(members: Members, user: str, key: str) -> None:
    entry = quotas.EntryData(
        entity=[quotas.EntityData(entity_type="user", entity_name=user)],
        ops=[quotas.OpData(key=key, value=1)],
    )
    admin = await connect(members, "admin")
    assert not (await admin.request(quotas.AlterClientQuotasRequest(entries=[entry]))).entries[0].error_code
    await asyncio.sleep(1)  # of virtual time, in which the broker gets the quota


def _use_up_request_time(throttler: Throttler, user: str) -> None:
    """Requests take no virtual time, so they can't do this."""
    quota = throttler._manager.quotas_of(user, "").request_time
    assert quota is not None
    throttler._manager.use("request_percentage", quota, 1e6, throttler._clock.mono_ms())


def _is_of_throttler(action: object) -> bool:
    return isinstance(action, partial) and action.func.__qualname__.startswith("Throttler.")


def test_a_login_is_not_delayed_by_the_anonymous_client_quota() -> None:
    async def story(members: Members) -> None:
        await _limit(members, "ANONYMOUS", "request_percentage")
        _use_up_request_time(pipeline_of(members.brokers[0]).services.throttler, "ANONYMOUS")
        clock = asyncio.get_running_loop().time
        started_s = clock()
        await connect(members, "eve")
        assert clock() - started_s < 1

    run_secured(story)


@pytest.mark.parametrize(
    "sent",
    [
        VoteRequest(),
        BeginQuorumEpochRequest(),
        EndQuorumEpochRequest(),
        FetchSnapshotRequest(),
        AlterPartitionRequest(),
    ],
    ids=lambda sent: type(sent).__name__,
)
def test_elections_and_isr_changes_are_not_throttled(sent: Message) -> None:
    async def story(members: Members) -> None:
        await _limit(members, "ANONYMOUS", "request_percentage")
        peer = Channel(members.controllers[0].host, CONTROLLER_PORT, "peer")
        await peer.open()
        _use_up_request_time(pipeline_of(members.controllers[0]).services.throttler, "ANONYMOUS")
        clock = asyncio.get_running_loop().time
        started_s = clock()
        for _ in range(3):
            await peer.request(sent)
        assert clock() - started_s < 1

    run_secured(story)


def test_a_throttled_connection_is_freed_when_its_client_disconnects() -> None:
    async def story(members: Members) -> None:
        await _limit(members, "eve", "producer_byte_rate")
        eve = await connect(members, "eve")
        topic = TopicProduceData(name="t", partition_data=[PartitionProduceData(records=bytes(10_000))])
        response = await eve.request(ProduceRequest(acks=1, topic_data=[topic]), version=9)
        assert response.throttle_time_ms > 3_600_000
        eve.close()
        await asyncio.sleep(1)
        timers = members.brokers[0].running.deadlines._heap
        assert not [at_ms for at_ms, _, timer in timers if timer.action and _is_of_throttler(timer.action)]

    run_secured(story)
