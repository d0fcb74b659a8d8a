"""Tests that a node's per-client state is bounded, whatever names and sizes the client sends."""

import asyncio
import gc
import time
from random import Random

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages import share_fetch_request
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.server.core.shares.sessions import ShareSession
from ottla.sim.cluster.members import Members
from tests.server.requests.hostile.secured_cluster import allow_eve, connect, run_secured

_BY_NAME = 12


def _fetch(topic: str, partitions: range, session_id: int = 0, epoch: int = 0) -> FetchRequest:
    named = FetchTopic(topic=topic, partitions=[FetchPartition(partition=index) for index in partitions])
    return FetchRequest(topics=[named], session_id=session_id, session_epoch=epoch)


async def _create(members: Members, topic: str, partitions: int) -> None:
    creatable = CreatableTopic(name=topic, num_partitions=partitions, replication_factor=1)
    await (await connect(members, "admin")).request(CreateTopicsRequest(topics=[creatable]))
    await asyncio.sleep(1)  # of virtual time, in which the broker gets the topic


def test_a_fetch_session_is_closed_after_accumulating_many_unknown_partitions() -> None:
    async def story(members: Members) -> None:
        admin = await connect(members, "admin")
        session_id = (await admin.request(_fetch("t", range(30)), version=_BY_NAME)).session_id
        assert session_id
        response = await admin.request(_fetch("t", range(30, 60), session_id, 1), version=_BY_NAME)
        assert response.error_code == ErrorCode.FETCH_SESSION_ID_NOT_FOUND

    run_secured(story)


def test_a_large_fetch_session_requires_read_permission_on_its_partitions() -> None:
    async def story(members: Members) -> None:
        await _create(members, "t", 60)
        eve = await connect(members, "eve")
        denied = await eve.request(_fetch("t", range(60)), version=_BY_NAME)
        assert (denied.session_id, len(denied.responses[0].partitions)) == (0, 60)
        await allow_eve(members, Operation.READ, "t")
        assert (await eve.request(_fetch("t", range(60)), version=_BY_NAME)).session_id

    run_secured(story)


def test_a_fetch_session_is_not_created_for_an_overlong_topic_name() -> None:
    async def story(members: Members) -> None:
        eve = await connect(members, "eve")
        assert not (await eve.request(_fetch("t" * 250, range(1)), version=_BY_NAME)).session_id

    run_secured(story)


def test_a_client_impersonating_a_follower_gets_no_session() -> None:
    async def story(members: Members) -> None:
        request = _fetch("t", range(1))
        request.replica_id = 7
        response = await (await connect(members, "eve")).request(request, version=_BY_NAME)
        assert response.responses[0].partitions[0].error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
        assert not response.session_id

    run_secured(story)


def test_a_request_with_a_few_huge_elements_is_not_forwarded() -> None:
    async def story(members: Members) -> None:
        eve = await connect(members, "eve")
        await eve.request(RenewDelegationTokenRequest(hmac=bytes(64)))
        with pytest.raises(Disconnected):
            await eve.request(RenewDelegationTokenRequest(hmac=bytes(600_000)))

    run_secured(story)


def _share_fetch(partitions: range, epoch: int) -> share_fetch_request.ShareFetchRequest:
    named = [share_fetch_request.FetchPartition(partition_index=index) for index in partitions]
    topic = share_fetch_request.FetchTopic(topic_id=b"x" * 16, partitions=named)
    return share_fetch_request.ShareFetchRequest(
        group_id="kept", member_id="m", share_session_epoch=epoch, topics=[topic]
    )


def test_a_share_session_is_closed_after_accumulating_many_unknown_partitions() -> None:
    async def story(members: Members) -> None:
        admin = await connect(members, "admin")
        requests = [_share_fetch(range(300 * epoch, 300 * epoch + 300), epoch) for epoch in range(3)]
        errors = [(await admin.request(request)).error_code for request in requests]
        assert errors == [0, 0, ErrorCode.SHARE_SESSION_NOT_FOUND]

    run_secured(story)


@pytest.mark.integration
def test_a_connection_does_not_retain_replaced_share_sessions() -> None:
    def count() -> int:
        gc.collect()
        return sum(type(each) is ShareSession for each in gc.get_objects())

    async def story(members: Members) -> None:
        admin, before = await connect(members, "admin"), count()
        for _ in range(10):
            await admin.request(_share_fetch(range(1), 0))
        assert count() <= before + 1

    run_secured(story)


async def _create_transactional_ids(members: Members, names: list[str]) -> None:
    admin = await connect(members, "admin")
    await admin.request(FindCoordinatorRequest(key_type=1, coordinator_keys=["t"]))
    await asyncio.sleep(5)  # of virtual time, in which the coordinators start
    for name in names:
        request = InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=1_000)
        assert not (await admin.request(request)).error_code


def test_a_pattern_is_not_matched_against_unauthorized_transactional_ids() -> None:
    async def story(members: Members) -> None:
        await _create_transactional_ids(
            members, ["".join(Random(seed).choices("ab", k=30_000)) for seed in range(8)]
        )
        eve = await connect(members, "eve")
        await eve.request(ListTransactionsRequest(transactional_id_pattern="a"))
        started_s = time.thread_time()
        await eve.request(ListTransactionsRequest(transactional_id_pattern=".*a.{1000}c"))
        assert time.thread_time() - started_s < 0.4

    run_secured(story)


def test_a_multi_step_transaction_listing_is_complete() -> None:
    names = [f"t{number}" for number in range(150)]

    async def story(members: Members) -> None:
        await _create_transactional_ids(members, names)
        response = await (await connect(members, "admin")).request(ListTransactionsRequest())
        assert sorted(each.transactional_id for each in response.transaction_states) == sorted(names)

    run_secured(story)
