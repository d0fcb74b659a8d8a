"""Cases in which responses are overdue, either because the broker is dead or for a harmless reason."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from ottla.client import Admin, Consumer, Producer, TopicPartition
from ottla.client.connecting.cluster import HasCluster, cluster_of
from ottla.client.core.admin.quotas import alter_quotas
from ottla.sim.cluster.roles import Role, find_holder
from tests.sim.availability.busy_cluster import PROMISE_S, BusyCluster
from tests.sim.availability.traffic import read

_NOTES = TopicPartition("notes", 0)


async def the_coordinator_of_an_open_transaction_loses_power(cluster: BusyCluster) -> None:
    async with Producer(bootstrap_servers=cluster.bootstrap, transactional_id="billing") as producer:
        coordinator = find_holder(Role.TRANSACTIONS, cluster.members)
        assert coordinator is not None
        async with asyncio.timeout(PROMISE_S), producer.transaction():
            await producer.send("triple", b"first")
            coordinator.cut_power()
            await asyncio.gather(*(producer.send("triple", b"next", partition=index) for index in range(3)))


async def a_leader_loses_power_before_it_gets_a_marker(cluster: BusyCluster) -> None:
    async with Producer(bootstrap_servers=cluster.bootstrap, transactional_id="billing") as producer:
        coordinator = find_holder(Role.TRANSACTIONS, cluster.members)
        index = int(coordinator is cluster.leader)
        async with asyncio.timeout(PROMISE_S):
            async with producer.transaction():
                await producer.send("triple", b"first", partition=index)
                cluster.brokers[index].cut_power()
            async with producer.transaction():
                await producer.send("triple", b"next", partition=index)


async def the_bootstrap_server_of_an_idle_client_loses_power(cluster: BusyCluster) -> None:
    async with Admin(bootstrap_servers=cluster.bootstrap[0]) as admin:
        await admin.list_topics()
        cluster.leader.cut_power()
        async with asyncio.timeout(PROMISE_S):
            await admin.list_topics()


async def clients_start_while_their_first_broker_has_no_power(cluster: BusyCluster) -> None:
    cluster.leader.cut_power()
    for _ in ("before the fencing", "after it"):
        async with asyncio.timeout(PROMISE_S), Producer(bootstrap_servers=cluster.bootstrap) as producer:
            await producer.send("triple", b"new", partition=0)


async def a_broker_loses_power_while_groups_are_listed(cluster: BusyCluster) -> None:
    cluster.leader.cut_power()
    async with asyncio.timeout(PROMISE_S):
        assert len(await cluster.admin.list_groups()) == 1


async def the_leader_of_a_producer_with_acks_0_loses_power(cluster: BusyCluster) -> None:
    async with Producer(bootstrap_servers=cluster.bootstrap, acks=0) as producer:
        await producer.send("double", b"first")
        cluster.leader.cut_power()
        for second in range(int(PROMISE_S)):
            await producer.enqueue("double", b"after %d s" % second)
            await asyncio.sleep(1)
        assert b"after 14 s" in await read(
            cluster.bootstrap[1:], TopicPartition("double", 0), {b"after 14 s"}
        )


async def a_fetch_takes_long(cluster: BusyCluster) -> None:
    await cluster.admin.create_topic(_NOTES.topic, 1, 3)
    async with Consumer(
        _NOTES.topic, bootstrap_servers=cluster.bootstrap, fetch_max_wait_ms=8_000
    ) as consumer:
        await consumer.poll(timeout_ms=2_000)
        with _keeps_its_connections(consumer):
            await consumer.poll(timeout_ms=8_000)


async def a_join_takes_long(cluster: BusyCluster) -> None:
    consumer = Consumer(
        "triple", bootstrap_servers=cluster.bootstrap, group_id="old", group_protocol="classic"
    )
    starting = asyncio.create_task(consumer.start())
    await asyncio.sleep(1)
    with _keeps_its_connections(consumer):
        await starting
        await consumer.poll()


async def a_quota_delays_a_producer(cluster: BusyCluster) -> None:
    await cluster_of(cluster.admin).call(alter_quotas((("client-id", "fast"),), {"producer_byte_rate": 1e3}))
    await asyncio.sleep(1)
    async with Producer(bootstrap_servers=cluster.bootstrap, client_id="fast", acks=1) as producer:
        await producer.send("single", bytes(20_000))
        with _keeps_its_connections(producer):
            await producer.send("single", b"delayed")


async def a_quota_delays_acks_0_beyond_the_request_timeout(cluster: BusyCluster) -> None:
    await cluster.admin.create_topic(_NOTES.topic, 1, 3)
    await cluster_of(cluster.admin).call(alter_quotas((("client-id", "fast"),), {"producer_byte_rate": 1e3}))
    await asyncio.sleep(1)
    values = [b"%2000d" % number for number in range(32)]
    async with Producer(bootstrap_servers=cluster.bootstrap, client_id="fast", acks=0) as producer:
        for value in values:
            await producer.send(_NOTES.topic, value)
            await asyncio.sleep(0.1)
        await asyncio.sleep(15)
    assert len(await read(cluster.bootstrap, _NOTES, set(values))) == len(values)


async def a_broker_is_slow(cluster: BusyCluster) -> None:
    await cluster.admin.create_topic(_NOTES.topic, assignment={0: [1]})
    async with Producer(bootstrap_servers=cluster.bootstrap, acks=1) as producer:
        await producer.send(_NOTES.topic, b"first")
        cluster.leader.disk.hang()
        cluster.world.loop.call_later(7, cluster.leader.disk.release)
        with _keeps_its_connections(producer):
            assert (await producer.send(_NOTES.topic, b"once")).offset == 1


async def a_broker_is_slow_while_another_stops(cluster: BusyCluster) -> None:
    cluster.world.loop.call_later(3, cluster.followers[1].kill)
    await a_broker_is_slow(cluster)


async def the_only_broker_is_slow(cluster: BusyCluster) -> None:
    for follower in cluster.followers:
        await follower.stop()
    await a_broker_is_slow(cluster)


@contextmanager
def _keeps_its_connections(client: HasCluster) -> Iterator[None]:
    channels = list(cluster_of(client)._channels.values())
    start_s = asyncio.get_running_loop().time()
    yield
    assert asyncio.get_running_loop().time() > start_s + 5, "a response was overdue"
    assert channels
    assert not any(channel.closed for channel in channels)
