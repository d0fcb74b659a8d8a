"""A restored cluster has no sessions, so a restarted consumer is assigned its partitions immediately."""

import asyncio

from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.call import Node
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    StreamsGroupHeartbeatRequest,
    Subtopology,
    Topology,
)
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest
from tests.backup.site import ADDRESS, Site, on_site
from tests.sim.scenarios.object_store import SimStore

_KINDS = {"classic", "consumer", "share", "streams"}


async def join_groups(site: Site) -> None:
    """Add a member that sends no heartbeats to a group of each kind."""
    await site.write("a")
    await site.admin.fetch_group_offsets("classic")  # waits for the coordinator
    channel = await cluster_of(site.admin).channel(Node(1))
    protocols = [JoinGroupRequestProtocol(name="any", metadata=b"")]
    join = JoinGroupRequest(
        group_id="classic",
        session_timeout_ms=45_000,
        rebalance_timeout_ms=45_000,
        protocol_type="any",
        protocols=protocols,
    )
    joined = await channel.request(join, version=3)
    sync = SyncGroupRequest(
        group_id="classic", generation_id=joined.generation_id, member_id=joined.member_id
    )
    await channel.request(sync, version=3)
    topics = ["vitals"]
    topology = Topology(subtopologies=[Subtopology(subtopology_id="0", source_topics=topics)])
    for request in (
        ConsumerGroupHeartbeatRequest(
            group_id="consumer",
            member_id="m",
            rebalance_timeout_ms=45_000,
            subscribed_topic_names=topics,
            topic_partitions=[],
        ),
        ShareGroupHeartbeatRequest(group_id="share", member_id="m", subscribed_topic_names=topics),
        StreamsGroupHeartbeatRequest(
            group_id="streams",
            member_id="m",
            process_id="p",
            rebalance_timeout_ms=45_000,
            topology=topology,
            active_tasks=[],
            standby_tasks=[],
            warmup_tasks=[],
        ),
    ):
        assert not (await channel.request(request)).error_code


async def empty_groups(site: Site) -> set[str]:
    await asyncio.sleep(2)
    await site.admin.describe_cluster()
    channel = await cluster_of(site.admin).channel(Node(1))
    groups = (await channel.request(ListGroupsRequest())).groups
    assert {group.group_id for group in groups} == _KINDS
    return {group.group_id for group in groups if group.group_state == "Empty"}


@on_site()
async def test_each_restore_clears_the_sessions_of_all_group_types(site: Site) -> None:
    for _ in range(2):
        await join_groups(site)
        site.store = SimStore()
        await site.back_up()
        await site.lose_and_restore()
        assert await empty_groups(site) == _KINDS


@on_site()
async def test_restarting_a_restored_cluster_keeps_its_new_sessions(site: Site) -> None:
    await site.admin.fetch_group_offsets("classic")
    await site.back_up()
    await site.lose_and_restore()
    await join_groups(site)
    await site.machine.stop()
    await site.machine.start()
    assert not await empty_groups(site)


@on_site()
async def test_a_transactional_producer_id_is_invalid_after_a_restore(site: Site) -> None:
    async def commit() -> None:
        async with Producer(transactional_id="t", **ADDRESS) as producer, producer.transaction():
            await producer.send("vitals", "a")

    await commit()
    await site.back_up()
    channel = await cluster_of(site.admin).channel(Node(1))
    old = await channel.request(InitProducerIdRequest(transactional_id="t", transaction_timeout_ms=60_000))
    assert not old.error_code
    await site.lose_and_restore()
    await commit()
    await site.admin.describe_cluster()
    channel = await cluster_of(site.admin).channel(Node(1))
    end = EndTxnRequest(
        transactional_id="t", producer_id=old.producer_id, producer_epoch=old.producer_epoch, committed=True
    )
    assert (await channel.request(end)).error_code == ErrorCode.INVALID_PRODUCER_ID_MAPPING
