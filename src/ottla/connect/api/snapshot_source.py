"""The base of sources that take snapshots of tables on request.

A worker stores a request among the source's offsets, under a source partition of its own, and restarts the
task. The task applies the request at its start, and deletes it. So a request outlasts a pause or a crash.
"""

import json
from abc import abstractmethod
from collections.abc import Iterable
from typing import Final, Literal, Self

import msgspec

from ottla.connect.api.connector import SelfReconnecting, Source
from ottla.connect.api.records import Position

_ID: Final = "snapshot_request"


class SnapshotRequest(msgspec.Struct, forbid_unknown_fields=True):
    """An operator's request. Both actions end the warnings of its tables."""

    action: Literal["snapshot", "dismiss"]
    tables: list[str]
    """The names of the tables. Only `dismiss` may have none, which means all."""

    def __post_init__(self) -> None:
        if self.action == "snapshot" and not self.tables:
            raise ValueError("A snapshot needs the names of its tables")

    def covers(self, table: str) -> bool:
        return not self.tables or table in self.tables

    def as_offset(self, now_ms: int) -> tuple[Position, Position]:
        return {_ID: now_ms}, {"action": self.action, "tables": json.dumps(self.tables)}

    @staticmethod
    def is_partition(partition: Position | None) -> bool:
        return _ID in (partition or {})

    @classmethod
    def all_in(cls, offsets: Iterable[tuple[Position, Position]]) -> list[tuple[Position, Self]]:
        """Return the stored requests, each with its source partition."""
        return [
            (partition, cls(offset["action"], json.loads(offset["tables"])))
            for partition, offset in offsets
            if cls.is_partition(partition)
        ]


class SnapshotSource(Source, SelfReconnecting):
    """A source with one task, which applies each stored `SnapshotRequest` when it starts."""

    @abstractmethod
    async def check_request(self, request: SnapshotRequest) -> None:
        """Raise ConnectError if the source can't fulfil a request. Called without a task."""

    @abstractmethod
    def table_of(self, topic: str) -> str | None:
        """Return the table whose records have this topic before all transformations, if there is one."""

    @abstractmethod
    def on_left_out(self, table: str) -> None:
        """Called when a failed record of a table is tolerated."""


def stop_text(table: str, reason: str) -> str:
    """Return the status of a task that can't deliver a row or a change. `reason` consists of sentences."""
    return (
        f"Capture has stopped at the table {table}, and goes on in order when the cause is fixed. {reason} "
        "To go on without this table, take it out of the captured tables. What is skipped is missing in "
        "its topic, and no snapshot repeats the events of an outbox."
    )
