"""Looks up the ends of the tables whose streams have new records. `table_waits.py` explains why."""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.settings import LATEST
from ottla.client.runtime.background import Background
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.runtime.task_feeder import TaskFeeder
from ottla.streams.tasks.table_waits import TableWait
from ottla.streams.tasks.waiting_records import WaitingRecords
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.ordering import joined_tables

_LOOKUP_WAIT_S: Final = 0.1
"""How long all tasks wait for the ends of tables. After that, only the tasks of these tables wait."""
_RETRY_S: Final = 1
_log = logging.getLogger("ottla.streams")


class TableEnds:
    """Runs the lookups of all tasks, one request for each leader."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        background: Background,
        known_end: Callable[[TopicPartition], int],
    ) -> None:
        """No fetch may wait on the connections of `cluster`."""
        self._tables = joined_tables(topology) if topology.waits_for_inputs else {}
        self._cluster = cluster
        self._background = background
        self._known_end = known_end
        self._now_s = asyncio.get_running_loop().time

    def add_waits(self, waiting: WaitingRecords) -> None:
        """Give a new task a wait for each table. Ordered topics have their own (`order_checks.py`)."""
        for table, rows in waiting.lanes.items():
            streams = {
                stream: lanes
                for stream, lanes in waiting.lanes.items()
                if table.topic in self._tables.get(stream.topic, ())
            }
            if streams and not rows.is_ordered:
                waiting.table_waits[table] = TableWait(rows, streams)

    async def after_poll(self, feeders: Iterable[TaskFeeder]) -> None:
        """End the waits that are over, and begin the next lookups."""
        by_leader: defaultdict[int, dict[TopicPartition, TableWait]] = defaultdict(dict)
        for feeder in feeders:
            for table, wait in feeder.waiting.table_waits.items():
                wait.advance(self._now_s())
                if wait.needs_lookup:
                    wait.begin_lookup(self._known_end)
                    by_leader[self._cluster.view.leader(table)][table] = wait
        if by_leader:
            lookups = [self._background.start(self._look_up(waits)) for waits in by_leader.values()]
            await asyncio.wait(lookups, timeout=_LOOKUP_WAIT_S)

    async def _look_up(self, waits: Mapping[TopicPartition, TableWait]) -> None:
        while True:
            try:
                # If one transaction has the row and the record, the marker of the row can be written later.
                found = await find_offsets(self._cluster, dict.fromkeys(waits, LATEST), read_committed=False)
                ends = found.complete()
                break
            except KafkaError as error:
                _log.warning("Can't find the ends of %s. Trying again: %s", ", ".join(map(str, waits)), error)
                await asyncio.sleep(_RETRY_S)
        for table, wait in waits.items():
            wait.set_end(ends[table].offset, self._now_s())
