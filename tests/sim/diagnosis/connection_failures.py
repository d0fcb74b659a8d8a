"""Makes a broker pause briefly or stop accepting connections, so that it only appears to be dead."""

import asyncio

from tests.sim.availability.busy_cluster import PROMISE_S, BusyCluster
from tests.sim.availability.case import Case


async def a_leader_freezes_for_4_s(cluster: BusyCluster) -> None:
    cluster.world.loop.freeze(cluster.leader.host)
    await asyncio.sleep(4)
    cluster.world.loop.thaw(cluster.leader.host)


async def a_leader_closes_new_connections(cluster: BusyCluster) -> None:
    """Stands for an expired certificate or a limit of connections. The simulation has no TLS."""
    await _replace_listeners(cluster, _Closing)


async def a_leaders_proxy_accepts_but_forwards_nothing(cluster: BusyCluster) -> None:
    await _replace_listeners(cluster, asyncio.Protocol)


async def lookups_of_names_hang(cluster: BusyCluster) -> None:
    cluster.world.network.names.lookup_s = 60
    await asyncio.sleep(PROMISE_S + 1)


class _Closing(asyncio.Protocol):
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        transport.close()


async def _replace_listeners(cluster: BusyCluster, protocol: type[asyncio.Protocol]) -> None:
    network = cluster.world.network
    for listener in cluster.leader.config.listeners:
        network.unlisten((listener.host, listener.port))
        network.listen(protocol, listener.host, listener.port)
    await asyncio.sleep(PROMISE_S + 1)


CONNECTION_CASES = [
    Case(15, a_leader_freezes_for_4_s),
    Case(16, a_leader_closes_new_connections),
    Case(16, a_leaders_proxy_accepts_but_forwards_nothing),
    Case(16, lookups_of_names_hang),
]
