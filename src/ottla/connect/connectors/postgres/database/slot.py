"""The replication slot, which makes the server retain the WAL that the connector has not confirmed."""

from collections import deque
from contextlib import aclosing
from typing import Final

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.history import KEEP_SLOT
from ottla.connect.connectors.postgres.database.session import Session, identifier, literal
from ottla.connect.connectors.postgres.values.pgoutput import format_lsn, parse_lsn

_SLOT: Final = """
    SELECT confirmed_flush_lsn::text, database = current_database() AND plugin = 'pgoutput', active_pid,
        to_jsonb(s) ->> 'wal_status' = 'lost'
    FROM pg_replication_slots s WHERE slot_name = %s
"""
_START_AND_CONFIRMED: Final = """
    SELECT pg_postmaster_start_time()::text, confirmed_flush_lsn::text
    FROM pg_replication_slots WHERE slot_name = $name AND confirmed_flush_lsn IS NOT NULL
"""
_END: Final = "SELECT (CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn() END)::text"
_IS_NEAR_LIMIT: Final = """
    SELECT 1 FROM pg_replication_slots, pg_size_bytes(current_setting('max_slot_wal_keep_size', true)) bytes
    WHERE slot_name = %s AND bytes >= 0 AND bytes / 4 <=
        CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END
        - restart_lsn
"""
START_ANEW: Final = (
    "To start over with a snapshot, stop the connector, drop the slot, and delete the offsets. Rows that "
    "were deleted during the gap won't get a delete event, so before you resume the connector, wait until "
    "its sinks have no lag, and empty their copies of the tables."
)


class Retention:
    """Holds the slot behind the stored offset, so that changes lost in a Kafka restore can be read again."""

    def __init__(self, retention_ms: int) -> None:
        self._retention_ms = retention_ms
        self._held = deque[tuple[int, int]]()
        """The stored LSNs that are being held back, each with the time at which it was stored."""
        self._released_lsn = 0
        self.keeps_all = False
        """Whether confirmations are currently suspended altogether."""
        self.is_near_limit = False
        """Whether to give up the retention delay, because the server is close to invalidating the slot."""
        self.checked_lsn: int | None = None
        """If set, the slot must not pass this LSN, because an outbox may have missed events after it."""

    def released_lsn(self, stored_lsn: int, now_ms: int) -> int:
        """Return the LSN to confirm, or 0 to confirm nothing.

        The result only advances when the stored LSN does, so it doesn't change during an outage.
        """
        if self.checked_lsn is not None:
            stored_lsn = min(stored_lsn, self.checked_lsn)
        if not self._held or stored_lsn > self._held[-1][1]:
            self._held.append((now_ms, stored_lsn))
            while self._held and abs(now_ms - self._held[0][0]) >= self._retention_ms:
                _, self._released_lsn = self._held.popleft()

        if self.is_near_limit:
            self._held.clear()
            self._released_lsn = stored_lsn
        return 0 if self.keeps_all else self._released_lsn


async def confirmed_lsn(session: Session, name: str) -> int | None:
    """Return the LSN at which the slot resumes, or None if the slot does not exist."""
    if await session.query("SHOW wal_level") != [("logical",)]:
        raise ConnectError("Set wal_level=logical in postgresql.conf, and restart PostgreSQL.")

    for confirmed, is_suitable, pid, is_lost in await session.query(_SLOT, name):
        if not is_suitable:
            raise ConnectError(f"The slot {name} belongs to another database or decoder. Change slot.name.")
        if is_lost:
            raise ConnectError(f"PostgreSQL has deleted changes that the slot {name} needs. {START_ANEW}")
        if pid is not None or confirmed is None:
            raise Retry(
                f"PostgreSQL process {pid} is using the slot {name}. Each connector needs its own slot.name."
            )
        return parse_lsn(confirmed)
    return None


async def server_start_and_confirmed_lsn(session: Session, name: str) -> tuple[str, int]:
    """Return the server's start time and the slot's LSN. This also works on a replication connection."""
    rows = await session.query(_START_AND_CONFIRMED.replace("$name", literal(name)))
    if not rows:
        raise Retry(f"The slot {name} has just been dropped.")  # the next attempt explains how to recover
    ((started, confirmed),) = rows
    return started, parse_lsn(confirmed)


async def is_near_wal_limit(session: Session, name: str) -> bool:
    """Return whether the slot uses a quarter of `max_slot_wal_keep_size` or more."""
    return bool(await session.query(_IS_NEAR_LIMIT, name))


def check_no_gap(name: str, confirmed: int | None, position: int) -> None:
    """Raise ConnectError unless the slot still holds every change from `position` onwards."""
    if confirmed is None:
        raise ConnectError(f"The slot {name} is gone, along with the changes since the offset. {START_ANEW}")
    if confirmed > position:
        raise ConnectError(
            f"The slot {name} is at {format_lsn(confirmed)}, after the offset {format_lsn(position)}. "
            "Either it was recreated, another consumer read changes from it, or Kafka was restored from a "
            "backup. "
            f"{KEEP_SLOT}"
        )


async def wal_ends_before(session: Session, position: int) -> bool:
    """Return whether the server is a primary whose WAL ends before `position`.

    Standbys are exempt, because they may simply be lagging.
    """
    ((end,),) = await session.query(_END)
    return end is not None and parse_lsn(end) < position


async def create_slot(config: CaptureConfig, *, is_temporary: bool, reader: Session | None) -> int:
    """Create a slot and return its LSN.

    If `reader` is given, that session starts a transaction that sees the database as of the slot's LSN.
    """
    async with aclosing(await Session.connect(config.libpq_options(), is_replication=True)) as session:
        slot = f"ottla_snapshot_{session.pid} TEMPORARY" if is_temporary else identifier(config.slot_name)
        export = "NOEXPORT_SNAPSHOT" if reader is None else "EXPORT_SNAPSHOT"
        ((_, position, snapshot, _),) = await session.query(
            f"CREATE_REPLICATION_SLOT {slot} LOGICAL pgoutput {export}"
        )
        if reader is not None:
            await reader.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
            await reader.query(f"SET TRANSACTION SNAPSHOT {literal(snapshot)}")
        return parse_lsn(position)
