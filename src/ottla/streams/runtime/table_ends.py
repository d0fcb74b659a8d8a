"""Looks up a table's end offset when its stream has new records, and the reverse. See `table_waits.py`."""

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
"""How long all tasks wait for the tables' end offsets. After that, only the tasks that read those tables keep
waiting."""
_RETRY_S: Final = 1
_log = logging.getLogger("ottla.streams")


class TableEnds:
    """Looks up table end offsets for all tasks, with one request per leader."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        background: Background,
        known_end: Callable[[TopicPartition], int],
    ) -> None:
        """`cluster` needs its own connections, so that lookups don't queue behind a fetch."""
        self._tables = joined_tables(topology) if topology.waits_for_inputs else {}
        self._cluster = cluster
        self._background = background
        self._known_end = known_end

    def add_waits(self, waiting: WaitingRecords) -> None:
        """Make each side of a task's joins wait for the other. `order_checks.py` handles ordered topics."""
        for awaited, awaited_lanes in waiting.lanes.items():
            held = {
                partition: lanes
                for partition, lanes in waiting.lanes.items()
                if awaited.topic in self._tables.get(partition.topic, ())
                or partition.topic in self._tables.get(awaited.topic, ())
            }
            if held and not awaited_lanes.is_ordered:
                waiting.table_waits[awaited] = TableWait(awaited_lanes, held)

    async def after_poll(self, feeders: Iterable[TaskFeeder]) -> None:
        """Finish the waits that are over, and start the next lookups."""
        by_leader: defaultdict[int, dict[TopicPartition, TableWait]] = defaultdict(dict)
        for feeder in feeders:
            for table, wait in feeder.waiting.table_waits.items():
                wait.advance()
                if wait.needs_lookup:
                    wait.start_lookup(self._known_end)
                    by_leader[self._cluster.view.leader(table)][table] = wait

        if by_leader:
            lookups = [self._background.start(self._look_up(waits)) for waits in by_leader.values()]
            await asyncio.wait(lookups, timeout=_LOOKUP_WAIT_S)

    async def _look_up(self, waits: Mapping[TopicPartition, TableWait]) -> None:
        while True:
            try:
                # If one transaction wrote both the row and the record, the row's commit marker may arrive
                # later.
                found = await find_offsets(self._cluster, dict.fromkeys(waits, LATEST), read_committed=False)
                ends = found.complete()
                break
            except KafkaError as error:
                _log.warning(
                    "Can't look up the end offsets of %s. Retrying: %s", ", ".join(map(str, waits)), error
                )
                await asyncio.sleep(_RETRY_S)

        for table, wait in waits.items():
            wait.set_end(ends[table].offset)
