"""Waits until queries can see a transaction that the log already shows as committed."""

import asyncio
from typing import Final

from ottla.connect.api.errors import Retry
from ottla.connect.connectors.postgres.database.session import Session

_IS_RUNNING: Final = "SELECT 1 FROM pg_locks WHERE transactionid::text = ANY(%s) LIMIT 1"
_PAUSES_S: Final = (0, 0.002, 0.01, 0.05, 0.2, 0.75)
"""The pause before each check. A synchronous standby normally confirms a commit within milliseconds."""


async def wait_until_visible(session: Session, *xids: int) -> None:
    """Wait briefly for transactions to become visible, and raise Retry if one doesn't."""
    for pause_s in _PAUSES_S:
        await asyncio.sleep(pause_s)
        if not await session.query(_IS_RUNNING, list(map(str, xids))):
            return
    raise Retry("A transaction is in PostgreSQL's log, but other sessions can't see it yet.")
