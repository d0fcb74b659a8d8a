"""A source and a sink for simulations, and the systems that they connect."""

from collections.abc import Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field
from random import Random
from typing import Final

from ottla.connect import ConnectError, Retry, Sink, SinkRecord, Source, SourceRecord
from ottla.connect.api.connector import SelfReconnecting

TABLES: Final = 4
_ROWS_PER_POLL: Final = 5
_FAULT_PROBABILITY: Final = 0.005


@dataclass
class Systems:
    """Tables with numbered rows, and the target to which the sink copies them."""

    random: Random
    rows: list[int] = field(default_factory=lambda: [0] * TABLES)
    """The number of rows in each table."""
    copied: set[str] = field(default_factory=set)
    has_faults: bool = True

    def fail_sometimes(self) -> None:
        if self.has_faults and self.random.random() < _FAULT_PROBABILITY:
            raise self.random.choice([ConnectError, Retry])("an injected fault")


SYSTEMS: Final[ContextVar[Systems]] = ContextVar("SYSTEMS")


class Rows(Source):
    """Reads rows as strings such as `2:17`, for row 17 of table 2. The tasks share the tables."""

    can_resume_exactly = True
    poll_interval_ms = 50
    topic: str

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{}] * tasks_max

    async def poll(self) -> list[SourceRecord]:
        systems = SYSTEMS.get()
        records = []
        systems.fail_sometimes()
        for table in range(self.task.id, TABLES, self.task.count):
            first = (self.task.offset({"table": table}) or {"next": 0})["next"]
            records += [
                SourceRecord(
                    topic=self.topic,
                    key=str(table),
                    value=f"{table}:{row}",
                    source_partition={"table": table},
                    source_offset={"next": row + 1},
                )
                for row in range(first, min(systems.rows[table], first + _ROWS_PER_POLL))
            ]
        return records


class Copies(Sink, SelfReconnecting):
    """A sink that keeps records in memory until `flush`, so that an early commit would lose them."""

    async def open(self) -> None:
        self._buffer: list[str] = []

    async def write(self, records: Sequence[SinkRecord]) -> None:
        SYSTEMS.get().fail_sometimes()
        self._buffer += [record.value for record in records]

    async def flush(self) -> None:
        SYSTEMS.get().fail_sometimes()
        SYSTEMS.get().copied.update(self._buffer)
        self._buffer = []
