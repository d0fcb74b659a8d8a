"""The source offset for change data capture, and how it is encoded."""

from functools import lru_cache
from typing import Any, Final, NamedTuple, Self

import msgspec

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position
from ottla.connect.connectors.postgres.database.history import LastCommit
from ottla.connect.connectors.postgres.inventory.gaps import Gap, with_gaps
from ottla.connect.connectors.postgres.inventory.inventory import decode

_LISTS: Final = ("only", "repeated", "requested", "former", "stopped")


class KeyPart(NamedTuple):
    """One column of a row's key."""

    order: str
    """Identifies the sort order by the column's number, type category and collation, all of which survive a
    rename."""
    name: str
    text: str


class CaptureProgress(NamedTuple):
    """How far capture has progressed.

    For every row that the snapshot has read, Kafka holds all changes up to `position`.
    """

    position: int
    """Every transaction that committed before this LSN has been processed."""
    changes: int = 0
    """The number of changes already written from the transaction that commits at `position`."""
    table_oid: int | None = None
    """The oid of the table that the snapshot is reading, or None if the snapshot is complete.

    All tables with a lower oid have already been read.
    """
    last_key: tuple[KeyPart, ...] = ()
    """The key of the last row that the snapshot has read from the table `table_oid`."""
    only: tuple[int, ...] = ()
    """If not empty, the snapshot reads only the tables with these oids."""
    repeated: tuple[int, ...] = ()
    """The tables in `only` whose rows are already in Kafka. None of their changes may be skipped."""
    requested: tuple[int, ...] = ()
    """The tables whose snapshot an operator has requested, or that can't be read yet. Their changes are still
    streamed."""
    inventory: str = ""
    """The encoded tables and columns that earlier snapshots account for. See `inventory.py`."""
    gaps: tuple[Gap, ...] = ()
    """The warnings that an operator hasn't cleared yet."""
    checked_xid: int = 0
    """Every transaction before this one had finished when the inventory was read."""
    former: tuple[int, ...] = ()
    """The oids of the tables that still exist, but are no longer captured."""
    last_commit: LastCommit | None = None
    """Identifies the history that `position` belongs to. See `database/history.py`."""
    matched: tuple[int, ...] = ()
    """The checksums of the mask and exclusion patterns that have matched a column, table or schema."""
    stopped: tuple[int, ...] = ()
    """The oids of the outboxes that have stopped capture, until they are captured. See `outboxes.py`."""
    early_events: int = 0
    """How many outbox rows that no snapshot has read have had their insert sent, but not yet their delete."""
    timestamp_ms: int = 0
    """The timestamp for the records of the current transaction or snapshot."""

    @classmethod
    def of(cls, offset: Position) -> Self:
        """Parse a source offset, raising ConnectError if it is invalid."""
        numbers = [offset.get("position"), offset.get("changes", 0), offset.get("snapshot_table", 0)]
        numbers += [
            offset.get("_checked_xid", 0),
            offset.get("_early_events", 0),
            offset.get("_timestamp_ms", 0),
        ]
        try:
            last_key = msgspec.json.decode(offset.get("_last_key", "[]"), type=tuple[KeyPart, ...])
            gaps = msgspec.json.decode(offset.get("_gaps", "[]"), type=tuple[Gap, ...])
            only, repeated, requested, former, stopped = (
                tuple(map(int, str(offset.get(f"snapshot_{name}", "")).split())) for name in _LISTS
            )
            matched = tuple(map(int, str(offset.get("_matched", "")).split()))
            decode(inventory := offset.get("_inventory", ""))
        except (TypeError, ValueError, msgspec.DecodeError):
            last_key = None

        if any(type(number) is not int or number < 0 for number in numbers) or last_key is None:
            raise ConnectError(
                "An offset needs the numeric field position, which is an LSN. To start again, delete it."
            )

        return cls(
            position=offset["position"],
            changes=offset.get("changes", 0),
            table_oid=offset.get("snapshot_table"),
            last_key=last_key,
            only=only,
            repeated=repeated,
            requested=requested,
            inventory=inventory,
            gaps=gaps,
            checked_xid=offset.get("_checked_xid", 0),
            former=former,
            last_commit=_decode_last_commit(offset),
            matched=matched,
            stopped=stopped,
            early_events=offset.get("_early_events", 0),
            timestamp_ms=offset.get("_timestamp_ms", 0),
        )

    def at(self, position: int, changes: int) -> "CaptureProgress":
        """Return a copy at another position.

        This method runs for every change, so it avoids the slow `_replace`.
        """
        return CaptureProgress(position, changes, *self[2:])

    def next_timestamp_ms(self, committed_us: int, now_ms: int) -> int:
        """Return the timestamp for the records of the next transaction or snapshot.

        A commit can be older than the snapshot or the commit before it, and Streams would treat its records
        as late. The worker's clock is the upper limit, because brokers reject timestamps in the future.
        """
        return min(max(self.timestamp_ms, committed_us // 1000), now_ms)

    def has_passed(self, oid: int) -> bool:
        """Return whether the running snapshot has no more rows to read from a table."""
        return oid < (self.table_oid or 0) or (bool(self.only) and oid not in self.only)

    def with_table(self, oid: int, *, is_repeat: bool) -> Self:
        """Return a copy with a table added to the upcoming snapshot.

        The snapshot must not have started yet.
        """
        repeated = (*self.repeated, oid) if is_repeat else self.repeated
        return self._replace(table_oid=0, only=(*self.only, oid), repeated=repeated)

    def with_gap(self, table: str, reason: str) -> Self:
        return self._replace(gaps=with_gaps(self.gaps, [Gap(table, reason, self.position)]))

    def after_snapshot(self, position: int) -> "CaptureProgress":
        return self._replace(position=position, changes=0, table_oid=None, last_key=(), only=(), repeated=())

    def offset(self) -> Position:
        offset: dict[str, Any] = {
            "position": self.position,
            "changes": self.changes,
            "_inventory": self.inventory,
            "_checked_xid": self.checked_xid,
            "_timestamp_ms": self.timestamp_ms,
        }

        if self.table_oid is not None:
            offset["snapshot_table"] = self.table_oid
        if self.last_key:
            offset["_last_key"] = msgspec.json.encode(self.last_key).decode()
        if self.gaps:
            offset["_gaps"] = _encoded(self.gaps)
        if self.early_events:
            offset["_early_events"] = self.early_events
        if self.matched:
            offset["_matched"] = " ".join(map(str, self.matched))
        if self.last_commit is not None:
            offset["_last_commit"] = msgspec.json.encode((self.position, self.last_commit)).decode()
        for name in _LISTS:
            if oids := getattr(self, name):
                offset[f"snapshot_{name}"] = " ".join(map(str, oids))
        return offset


def _decode_last_commit(offset: Position) -> LastCommit | None:
    """Return the last commit, or None if an operator has since changed the offset's position.

    The transactions that the operator has skipped would otherwise look like a different history.
    """
    if (field := offset.get("_last_commit")) is None:
        return None
    try:
        position, last_commit = msgspec.json.decode(field, type=tuple[int, LastCommit])
    except (TypeError, msgspec.DecodeError):
        raise ConnectError("The offset's _last_commit field is invalid. Remove that field.") from None
    return last_commit if position == offset["position"] else None


@lru_cache(1)
def _encoded(gaps: tuple[Gap, ...]) -> str:
    return msgspec.json.encode(gaps).decode()


def from_debezium(offset: Position, confirmed_lsn: int) -> CaptureProgress:
    """Convert a Debezium offset, resuming at the LSN that Debezium last confirmed for its slot.

    Some changes may be repeated, but none are lost.
    """
    is_in_snapshot = offset.get("snapshot") and not (
        offset.get("snapshot_completed") or offset.get("last_snapshot_record")
    )
    return CaptureProgress(confirmed_lsn, table_oid=0 if is_in_snapshot else None)
