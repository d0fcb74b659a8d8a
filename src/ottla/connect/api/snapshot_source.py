"""The base class for sources that can snapshot tables on request.

The worker stores each request alongside the source's offsets, under a separate source partition, and restarts
the task. On startup, the task applies the request and then deletes it. This way, requests survive a pause or
a crash.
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
    """An operator's request to snapshot tables or dismiss their warnings. A snapshot clears them too."""

    action: Literal["snapshot", "dismiss"]
    tables: list[str]
    """The table names. An empty list means all tables, and is only allowed for `dismiss`."""

    def __post_init__(self) -> None:
        if self.action == "snapshot" and not self.tables:
            raise ValueError("A snapshot request must name at least one table")

    def covers(self, table: str) -> bool:
        return not self.tables or table in self.tables

    def as_offset(self, now_ms: int) -> tuple[Position, Position]:
        return {_ID: now_ms}, {"action": self.action, "tables": json.dumps(self.tables)}

    @staticmethod
    def is_partition(partition: Position | None) -> bool:
        return _ID in (partition or {})

    @classmethod
    def from_offsets(cls, offsets: Iterable[tuple[Position, Position]]) -> list[tuple[Position, Self]]:
        """Return the stored requests, each with its source partition."""
        return [
            (partition, cls(offset["action"], json.loads(offset["tables"])))
            for partition, offset in offsets
            if cls.is_partition(partition)
        ]


class SnapshotSource(Source, SelfReconnecting):
    """A single-task source that applies any stored `SnapshotRequest` on startup."""

    @abstractmethod
    async def check_request(self, request: SnapshotRequest) -> None:
        """Raise ConnectError if the source can't fulfil a request. Called without a task."""

    @abstractmethod
    def table_of(self, topic: str) -> str | None:
        """Return the table whose records go to `topic` (before any transformations), or None."""

    @abstractmethod
    def on_left_out(self, table: str) -> None:
        """Called when one of the table's records fails and is skipped under the error tolerance."""


def describe_capture_stop(table: str, reason: str) -> str:
    """Return the status for a task that can't deliver a row or change. `reason` must be full sentences."""
    return (
        f"Capture has stopped at the table {table}, and will resume in order once the cause is fixed. "
        f"{reason} To continue without this table, remove it from the captured tables. Skipped changes "
        "will be missing from its topic, and a snapshot can't recover outbox events."
    )
