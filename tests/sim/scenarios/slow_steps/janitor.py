"""A client that deletes the records that a stopped broker would need to catch up."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.records import delete_records
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import Members

_PAUSE_S: Final = 0.3


class Janitor:
    """Deletes the committed records while a broker is down, so that it must empty its logs on its return."""

    def __init__(
        self,
        members: Members,
        partitions: Sequence[TopicPartition],
        starts: LogStartChecker,
        delivery: DeliveryChecker,
    ) -> None:
        self._members = members
        self._partitions = partitions
        self._starts = starts
        self._delivery = delivery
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
                offset = min([replica.high_watermark, *self._unanswered_offsets(partition)])
                self._starts.allow(partition, offset)
                with suppress(ApiError, CallTimedOut):
                    await cluster.call(delete_records(node_ids[host], {partition: offset}))
                return

    def _unanswered_offsets(self, partition: TopicPartition) -> Iterator[int]:
        """Yield the offsets that a consumer has read, but whose producer may still send them again.

        Idempotence ends with a record's deletion (docs/server/guarantees.md), so these records must stay.
        """
        answered = set()
        for offset, value in sorted(self._delivery.read.get(partition, {}).items(), reverse=True):
            producer = self._delivery.sent[value].producer
            if value in self._delivery.acknowledged:
                answered.add(producer)
            elif producer not in answered:
                yield offset
