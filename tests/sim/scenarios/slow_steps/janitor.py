"""A client that deletes the records that a stopped broker would need to catch up."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.records import delete_records
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import Members

_PAUSE_S: Final = 0.3


class Janitor:
    """Deletes all committed records while a broker is down, so that it must empty its logs on its return."""

    def __init__(
        self, members: Members, partitions: Sequence[TopicPartition], starts: LogStartChecker
    ) -> None:
        self._members = members
        self._partitions = partitions
        self._starts = starts
        self.stopping = False

    async def run(self) -> None:
        cluster = self._members.connect("janitor")
        while not self.stopping:
            await asyncio.sleep(_PAUSE_S)
            if any(broker.node is None for broker in self._members.brokers):
                await asyncio.gather(*(self._delete(cluster, partition) for partition in self._partitions))
        await cluster.close()

    async def _delete(self, cluster: Cluster, partition: TopicPartition) -> None:
        node_ids = {broker.host: broker.config.node_id for broker in self._members.brokers}
        for host, replica in self._starts.replicas(partition):
            if replica.leader is not None:
                self._starts.allow(partition, replica.high_watermark)
                with suppress(ApiError, CallTimedOut):
                    await cluster.call(delete_records(node_ids[host], {partition: replica.high_watermark}))
                return
