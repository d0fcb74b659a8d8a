"""Detects that PostgreSQL may take capture for a synchronous standby.

Each commit would then wait until capture confirms it, which is `slot.retention.ms` later. Only privileged
users can read `pg_stat_replication.sync_priority`, so this module reads the server's setting.
"""

import re
from typing import Final

from ottla.connect.connectors.postgres.session import Session

STANDBY_WARNING: Final = (
    "PostgreSQL's synchronous_standby_names matches this connector. So that commits do not wait for it, it "
    "confirms no position, and the WAL grows until the disk is full, or until max_slot_wal_keep_size "
    "destroys the slot and its changes. List only the real standbys in that setting, without * and ottla, "
    "and run: SELECT pg_reload_conf();"
)
_NAMES: Final = """
    SELECT current_setting('synchronous_standby_names'), current_setting('application_name')
    WHERE NOT pg_is_in_recovery()
"""
"""A server that is a standby itself ignores the setting."""
_TOKEN: Final = re.compile(r'"((?:[^"]|"")*)"|([^\s,()"]+)', re.ASCII)
"""A word of `[FIRST | ANY] COUNT (NAME, ...)` or of `NAME, ...`, with or without quotes."""


async def is_standby_candidate(session: Session) -> bool:
    """Return whether `synchronous_standby_names` matches the connections of capture."""
    return any(_matches(setting, name) for setting, name in await session.query(_NAMES))


def _matches(setting: str, application_name: str) -> bool:
    """Compare as the server does: even within quotes, case is ignored and `*` matches all names."""
    words = {(quoted or plain).lower() for quoted, plain in _TOKEN.findall(setting)}
    return "*" in words or application_name.lower() in words
