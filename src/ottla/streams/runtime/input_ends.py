"""Tracks whether each input is fetched to its end. Until then, the other inputs of its task wait."""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.settings import LATEST
from ottla.client.runtime.background import Background
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.task import StreamTask
from ottla.streams.tasks.waiting_records import partition_of
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.ordering import joined_tables

_STALL_S: Final = 0.5
"""After this time without a poll, the end offsets that the consumer knows are out of date."""
_LOOKUP_WAIT_S: Final = 0.1
"""How long all tasks wait for the ends of tables. After that, only the tasks of these tables wait."""
_RETRY_S: Final = 1
_log = logging.getLogger("ottla.streams")


class InputEnds:
    """The end offsets of the inputs of all tasks.

    The consumer knows the end of each partition from its last fetch. After a slow step or a pause, new
    records of one input can arrive before the consumer learns that another input has older records. The task
    would then process records out of timestamp order. To prevent this, the end offsets are looked up again
    after such a stall.

    Even without a stall, a record can arrive before a row that was written just before it, because the two
    come in different fetches. So the end of a join's table is looked up whenever its stream has new records.
    """

    def __init__(
        self,
        topology: Topology,
        consumer: Consumer[bytes | None, bytes | None],
        cluster: Cluster,
        background: Background,
    ) -> None:
        """No fetch may wait on the connections of `cluster`."""
        self._tables = joined_tables(topology) if topology.waits_for_inputs else {}
        self._cluster = cluster
        self._consumer = consumer
        self._background = background
        self._now_s = asyncio.get_running_loop().time
        self._polled_s = self._now_s()
        self._ends: dict[TopicPartition, int] = {}
        """The end offsets that were last looked up."""
        self._unknown: set[TopicPartition] = set()
        """The partitions whose ends are being looked up."""
        self.has_news = False
        """Whether a lookup has ended. The caller resets this when its tasks have used the result."""

    def is_at_end(self, partition: TopicPartition) -> bool:
        """Return whether the consumer has returned all records of a partition."""
        return (
            partition not in self._unknown
            and self._consumer.current_lag(partition) == 0
            and (self._consumer.position(partition) or 0) >= self._ends.get(partition, 0)
        )

    def after_poll(self, tasks: Collection[StreamTask]) -> None:
        """Start to look up the end offsets if more than `_STALL_S` has passed since the previous poll."""
        before_s = self._polled_s
        self._polled_s = self._now_s()
        if self._polled_s - before_s < _STALL_S:
            return
        for task in tasks:
            if len(inputs := task.inputs()) > 1 and self._unknown.isdisjoint(inputs):
                self._unknown.update(inputs)
                self._background.start(self._look_up(inputs))

    async def look_up_tables(self, records: Sequence[RawRecord]) -> None:
        """Look up the ends of the tables with which these polled records are joined."""
        if not self._tables or self.has_news:  # tasks must get to use a slow lookup before the next begins
            return
        tables = {
            TopicPartition(table, index)
            for topic, index in set(map(partition_of, records))
            for table in self._tables.get(topic, ())
        }
        by_leader = defaultdict[int, list[TopicPartition]](list)
        for partition in sorted(tables.intersection(self._consumer.assignment) - self._unknown):
            by_leader[cluster_of(self._consumer).view.leader(partition)].append(partition)
            self._unknown.add(partition)
        if lookups := [self._background.start(self._look_up(inputs)) for inputs in by_leader.values()]:
            await asyncio.wait(lookups, timeout=_LOOKUP_WAIT_S)

    async def _look_up(self, inputs: Sequence[TopicPartition]) -> None:
        while True:
            try:
                found = await find_offsets(self._cluster, dict.fromkeys(inputs, LATEST), read_committed=True)
                self._ends |= {partition: end.offset for partition, end in found.complete().items()}
                break
            except KafkaError as error:
                _log.warning(
                    "Can't find the ends of %s. Trying again: %s", ", ".join(map(str, inputs)), error
                )
                await asyncio.sleep(_RETRY_S)
        self._unknown.difference_update(inputs)
        self.has_news = True
