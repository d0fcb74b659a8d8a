"""Detects when PostgreSQL might mistake the connector for a synchronous standby.

If it did, every commit would wait for the connector's confirmation, which only comes `slot.retention.ms`
later. We check the server's setting, because only privileged users can read
`pg_stat_replication.sync_priority`.
"""

import re
from typing import Final

from ottla.connect.connectors.postgres.database.session import Session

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
"""This query returns no rows on a server that is itself a standby, because such a server ignores the
setting."""
_TOKEN: Final = re.compile(r'"((?:[^"]|"")*)"|([^\s,()"]+)', re.ASCII)
"""Matches one word, quoted or not, in `[FIRST | ANY] COUNT (NAME, ...)` or `NAME, ...`."""


async def is_standby_candidate(session: Session) -> bool:
    """Return whether `synchronous_standby_names` matches the connector's connections."""
    return any(_matches(setting, name) for setting, name in await session.query(_NAMES))


def _matches(setting: str, application_name: str) -> bool:
    """Match a name as the server does. Even within quotes, case is ignored and `*` matches any name."""
    words = {(quoted or plain).lower() for quoted, plain in _TOKEN.findall(setting)}
    return "*" in words or application_name.lower() in words
