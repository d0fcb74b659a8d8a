"""A separate connection for queries about a batch of changes. A streaming connection can't run them."""

from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.session import Session


class BatchSession:
    """A session that connects on first use, because most batches don't need one."""

    def __init__(self, config: CaptureConfig) -> None:
        self._config = config
        self._session: Session | None = None
        self._is_used = False

    async def get(self) -> Session:
        self._is_used = True
        if self._session is None:
            self._session = await Session.connect(self._config.libpq_options())
        return self._session

    async def end_batch(self) -> None:
        """Close the connection, unless this batch has used it. The next one would probably reconnect."""
        if not self._is_used:
            await self.aclose()
        self._is_used = False

    async def aclose(self) -> None:
        """Close the connection. The next call to `get` opens a new one."""
        if (session := self._session) is not None:
            self._session = None
            await session.aclose()
