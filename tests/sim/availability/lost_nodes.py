"""Cases in which nodes are isolated, lose power, freeze or restart."""

import asyncio

from tests.sim.availability.busy_cluster import BusyCluster


async def a_broker_is_cut_from_the_controllers(cluster: BusyCluster) -> None:
    cluster.cut(cluster.leader, cluster.controllers)
    seen = await cluster.observe()
    assert seen.closed == {cluster.leader.host}
    assert seen.paused(4) == seen.unreadable == {"single-0"}, seen


async def a_broker_that_is_cut_from_the_controllers_is_stopped(cluster: BusyCluster) -> None:
    cluster.cut(cluster.leader, cluster.controllers)
    stopping = asyncio.create_task(cluster.leader.stop())
    seen = await cluster.observe()
    assert seen.paused(4) == {"single-0"}, seen
    cluster.repairs.close()
    await stopping


async def a_broker_is_stopped_while_the_quorum_is_lost(cluster: BusyCluster) -> None:
    for controller in cluster.controllers:
        controller.cut_power()
    stopping = asyncio.create_task(cluster.leader.stop())
    await cluster.observe()
    await asyncio.gather(stopping, *(controller.start() for controller in cluster.controllers))


async def both_followers_lose_power(cluster: BusyCluster) -> None:
    for follower in cluster.followers:
        follower.cut_power()
    await asyncio.sleep(15)
    seen = await cluster.observe()
    assert "acks1-0" not in seen.paused(), seen
    # A write to `triple-0` may have waited for the followers until its timeout, and so held up its producer.
    seen = await cluster.observe()
    assert not {"acks1-0", "single-0", "double-0"} & seen.paused(), seen
    assert not {"acks1-0", "single-0", "double-0", "triple-0"} & seen.unreadable


async def both_followers_and_the_active_controller_lose_power(cluster: BusyCluster) -> None:
    cluster.active_controller.cut_power()
    await both_followers_lose_power(cluster)


async def the_quorum_is_lost(cluster: BusyCluster) -> None:
    for controller in cluster.controllers[1:]:
        controller.cut_power()
    seen = await cluster.observe()
    assert cluster.leader.host not in seen.closed
    assert "acks1-0" not in seen.paused(1)


async def all_brokers_are_cut_from_the_controllers(cluster: BusyCluster) -> None:
    for broker in cluster.brokers:
        cluster.cut(broker, cluster.controllers)
    seen = await cluster.observe()
    assert not seen.closed | seen.paused(1)


async def all_nodes_restart_in_turn(cluster: BusyCluster) -> None:
    observing = asyncio.create_task(cluster.observe(4 * len(cluster.machines)))
    for machine in cluster.machines:
        await machine.stop()
        await machine.start()
        await asyncio.sleep(3)
    assert not (await observing).paused(5)


async def a_leader_freezes_for_6_s(cluster: BusyCluster) -> None:
    loop = cluster.world.loop
    loop.freeze(cluster.leader.host)
    loop.call_later(6, loop.thaw, cluster.leader.host)
    assert not (await cluster.observe(12)).paused(7)


async def no_other_broker_reaches_a_leader(cluster: BusyCluster) -> None:
    cluster.cut(cluster.leader, cluster.followers)
    assert not (await cluster.observe()).closed


async def a_leader_loses_power(cluster: BusyCluster) -> None:
    cluster.leader.cut_power()
    seen = await cluster.observe()
    assert seen.paused() == seen.unreadable == {"single-0"}, seen
