"""Tests that a write can't reopen a transaction that ended while the write was being verified."""

import asyncio

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
)
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.server.core.log.batches.origin import Origin
from ottla.sim.machine import SimMachine
from tests.server.core.log.a_log import a_transactional_batch
from tests.sim.one_node import produce_request
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at


async def begin_at_another_broker(cluster: SmallCluster) -> tuple[SimMachine, str, int]:
    """Begin a transaction whose coordinator doesn't lead `ORDERS`.

    Return that coordinator, the transactional id and the producer id.
    """
    leader, coordinator, _ = cluster.brokers
    find = FindCoordinatorRequest(key_type=1, coordinator_keys=["a", "b", "c"])
    await cluster.ask(leader, find)
    await asyncio.sleep(1)
    found = (await cluster.ask(leader, find)).coordinators
    name = next(each.key for each in found if each.host == coordinator.host)

    init = InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=60_000)
    while (started := await cluster.ask(coordinator, init, version=4)).error_code:
        await asyncio.sleep(0.1)

    add = AddPartitionsToTxnRequest(
        v3_and_below_transactional_id=name,
        v3_and_below_producer_id=started.producer_id,
        v3_and_below_topics=[AddPartitionsToTxnTopic(name=ORDERS.topic, partitions=[0])],
    )
    await cluster.ask(coordinator, add, version=3)
    return coordinator, name, started.producer_id


@pytest.mark.integration
@pytest.mark.parametrize(
    ("is_aborted", "error"), [(False, ErrorCode.NONE), (True, ErrorCode.INVALID_TXN_STATE)]
)
def test_a_verified_write_is_rejected_if_a_marker_has_overtaken_it(
    is_aborted: bool, error: ErrorCode
) -> None:
    async def check(cluster: SmallCluster) -> None:
        leader = cluster.brokers[0]
        coordinator, name, producer_id = await begin_at_another_broker(cluster)
        request = produce_request(a_transactional_batch(b"x", producer=producer_id))
        request.transactional_id = name

        cluster.world.loop.freeze(coordinator.host)
        written = asyncio.create_task(cluster.ask(leader, request, version=9))
        await asyncio.sleep(0.1)
        if is_aborted:
            now = leader.clock.now()
            marker = build_end_transaction(
                False, producer_id=producer_id, producer_epoch=0, coordinator_epoch=0, timestamp=now.wall_ms
            )
            replica_at(leader).append(marker, now, Origin.COORDINATOR, 1)
        cluster.world.loop.thaw(coordinator.host)

        assert (await written).responses[0].partition_responses[0].error_code == error

    in_a_cluster(check, {"transaction.state.log.num.partitions": "3"})
