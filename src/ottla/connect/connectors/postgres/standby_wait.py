"""Detects that a standby in `synchronized_standby_slots` is blocking capture.

PostgreSQL holds changes back until those standbys have confirmed them. The server keeps answering keepalives
in the meantime, so a stopped standby looks just like a quiet database. The server's wait event alone doesn't
prove that capture is blocked, because a healthy standby causes short waits all the time. The position must
also have stopped moving.
"""

from contextlib import aclosing
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress

_CHECK_INTERVAL_MS: Final = 5_000
_IS_WAITING: Final = """
    SELECT 1 FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid
    WHERE slot_name = %s AND wait_event = 'WaitForStandbyConfirmation'
"""
_WARNING: Final = (
    "PostgreSQL is holding back all changes until a standby in synchronized_standby_slots confirms them. "
    "No change is lost, but the WAL keeps growing. Start that standby, or remove its slot from the setting "
    "and run: SELECT pg_reload_conf();"
)


class StandbyWait:
    """Periodically checks whether a standby is blocking capture.

    This object outlives any single stream, so that its warning stays visible while a snapshot is waiting.
    """

    def __init__(self, config: CaptureConfig) -> None:
        self.warnings: list[str] = []
        self._config = config
        self._checked_ms = 0
        self._checked_position: tuple[int, int] | None = None

    async def check_if_due(self, progress: CaptureProgress) -> None:
        """Update `warnings`. Call this while a stream is connected. Raises Retry during an outage."""
        if abs(wall_ms() - self._checked_ms) < _CHECK_INTERVAL_MS:
            return
        position = (progress.position, progress.changes)
        is_blocked = position == self._checked_position and await self._is_server_waiting()
        self.warnings = [_WARNING] if is_blocked else []
        self._checked_position = position
        self._checked_ms = wall_ms()

    async def _is_server_waiting(self) -> bool:
        async with aclosing(await Session.connect(self._config.libpq_options())) as session:
            return bool(await session.query(_IS_WAITING, self._config.slot_name))
