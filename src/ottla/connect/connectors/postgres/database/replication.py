"""The replication connection: reads from the slot, and tells the server which WAL it may delete.

PostgreSQL uses the same status message both as a sign of life and as a confirmation. We have to send this
message even while Kafka is slow and the stream isn't being read, so a background task sends it.

Invariants:

- Only the LSN that the caller has released is confirmed, never the LSN that was merely received.
- The last status that the server has seen confirms LSN 0, which leaves the slot where it is.

For example, with changes received up to 900 and released up to 500, we confirm 500 and then 0. Confirming 900
would lose changes if the worker crashed. Stopping at 500 would make a server shutdown wait for the rest, and
would allow PostgreSQL to choose this connection as a synchronous standby.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from struct import Struct
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import Retry
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.session import Session, identifier, literal
from ottla.connect.connectors.postgres.values.pgoutput import Keepalive, Message, format_lsn, parse

Messages = list[tuple[int, Message | Keepalive]]
"""Messages in order of arrival, each paired with its LSN."""
_HEAD: Final = Struct(">cQ")
_DATA_AT: Final = 25
_STATUS: Final = Struct(">cQQQq?")
_EPOCH_MS: Final = 946_684_800_000
_TIMEOUT: Final = "SELECT setting::int / 1000.0::float8 FROM pg_settings WHERE name = 'wal_sender_timeout'"
"""Reads `wal_sender_timeout`. Even a busy server responds within this time."""
_UNREAD_MS_MAX: Final = 30_000
"""How long a connection may go unread before we close it.

A server can't shut down while it still has changes to send.
"""


class Replication:
    """Runs the streaming replication protocol on one session.

    Args:
        received_lsn: Returns the position to show in `pg_stat_replication`.
        released_lsn: Returns the position to confirm, or 0 to confirm nothing.
    """

    def __init__(
        self,
        session: Session,
        config: CaptureConfig,
        *,
        received_lsn: Callable[[], int],
        released_lsn: Callable[[], int],
    ) -> None:
        self._session = session
        self._config = config
        self._received_lsn = received_lsn
        self._released_lsn = released_lsn
        self._silent_s = 0.0
        self._timeout_s = 0.0
        self._unread_since_ms: int | None = None

    @asynccontextmanager
    async def streaming(self, start_lsn: int) -> AsyncIterator[None]:
        """Stream the transactions that commit at or after an LSN, sending confirmations meanwhile."""
        slot = identifier(self._config.slot_name)
        publication = literal(identifier(self._config.publication_name))
        ((self._timeout_s,),) = await self._session.query(_TIMEOUT)
        if self._config.slot_failover:
            await self._session.query(f"ALTER_REPLICATION_SLOT {slot} (FAILOVER)")

        await self._session.start_copy(
            f"START_REPLICATION SLOT {slot} LOGICAL {format_lsn(start_lsn)} "
            f"(proto_version '1', publication_names {publication})"
        )
        confirming = asyncio.create_task(self._confirm_regularly())
        try:
            yield
        finally:
            confirming.cancel()

    async def read(self, wait_s: float) -> Messages:
        """Return the next messages with their LSNs. Raises Retry if the server has stopped or is hung."""
        frames = await self._session.read(self._config.max_batch_size, wait_s)
        if not self._session.is_copying:
            raise Retry("PostgreSQL ended the replication stream.")

        self._silent_s = 0 if frames else self._silent_s + wait_s
        self._check_silence()

        messages: Messages = []
        for frame in frames:
            kind, lsn = _HEAD.unpack_from(frame)
            if kind == b"k":
                messages.append((lsn, Keepalive(lsn)))
                wants_reply = frame[-1]
                if wants_reply:
                    self._send_status(0)
            else:
                messages += [(lsn, message) for message in parse(frame, _DATA_AT)]
        return messages

    def request_keepalive(self) -> None:
        """Ask the server how far it has read its WAL."""
        self._send_status(0, wants_reply=True)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Mark the enclosed block as waiting for Kafka. If the wait is too long, the connection is closed."""
        self._unread_since_ms = wall_ms()
        try:
            yield
        finally:
            self._unread_since_ms = None

    def _check_silence(self) -> None:
        """Detect a hung server or proxy, which TCP won't notice. Only time spent waiting to read counts."""
        if 0 < self._timeout_s < self._silent_s:
            raise Retry(
                f"PostgreSQL has not sent anything for {self._timeout_s:g} s (its wal_sender_timeout)."
            )
        if 0 < self._timeout_s / 4 < self._silent_s:
            self.request_keepalive()

    async def _confirm_regularly(self) -> None:
        """Confirm the stored offset periodically.

        This keeps the connection alive while Kafka is slow. If Kafka stays unavailable for too long, we close
        the connection instead.
        """
        with suppress(Retry):  # the next read will fail too
            while self._unread_since_ms is None or wall_ms() - self._unread_since_ms <= _UNREAD_MS_MAX:
                self._send_status(self._released_lsn())
                # Follow up with LSN 0. The slot keeps the LSN that we just confirmed. However, a client whose
                # last LSN is 0 can't be made a synchronous standby, even if synchronous_standby_names changes
                # before the next review.
                self._send_status(0)
                await asyncio.sleep(self._config.status_update_interval_ms / 1000)
            await self._session.aclose()

    def _send_status(self, confirmed_lsn: int, *, wants_reply: bool = False) -> None:
        now_us = (wall_ms() - _EPOCH_MS) * 1000
        received_lsn = self._received_lsn()
        self._session.send(
            _STATUS.pack(b"r", received_lsn, confirmed_lsn, confirmed_lsn, now_us, wants_reply)
        )
