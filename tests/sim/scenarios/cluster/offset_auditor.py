"""A client that checks the consumer group's committed offsets."""

import asyncio
from random import Random

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.sim.cluster.group_checker import GROUP, GroupChecker


class OffsetAuditor:
    """Compares OffsetFetch responses with the acknowledged commits of the members."""

    def __init__(self, cluster: Cluster, group: GroupChecker, random: Random) -> None:
        self._cluster = cluster
        self._group = group
        self._random = random
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            asked_s = asyncio.get_running_loop().time()
            try:
                found = await self._cluster.call(
                    fetch_offsets(GROUP, list(self._group.committed), require_stable=True)
                )
            except CallTimedOut:
                continue
            if await self._group.knows_newest_coordinator(self._cluster):
                for partition in self._group.committed:
                    offset = found[partition].offset if partition in found else None
                    self._group.check_commit(partition, offset, asked_s)
            await asyncio.sleep(self._random.expovariate(1))
        await self._cluster.close()
