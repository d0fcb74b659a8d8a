"""Fetches the public keys that verify an identity provider's access tokens (RFC 7517)."""

import asyncio
import logging
from typing import Any, Final

import jwt

from ottla.config.text_files import decode_text
from ottla.net.provider_endpoint import ProviderEndpoint
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks

_log = logging.getLogger("org.apache.kafka.common.security.oauthbearer.internals.secured.RefreshingHttpsJwks")
_RETRY_S: Final = 10.0
_MISSING_PAUSE_MS: Final = 60_000
"""The minimum time between refreshes caused by unknown key ids, which any client can send."""


class SigningKeys:
    """A cache of signing keys, refreshed periodically and whenever a token has an unknown key id."""

    def __init__(self, endpoint: ProviderEndpoint, refresh_ms: int, clock: Clock, tasks: Tasks) -> None:
        self._endpoint = endpoint
        self._refresh_s = refresh_ms / 1000
        self._clock = clock
        self._tasks = tasks
        self._keys: dict[str | None, Any] = {}
        self._is_missing = asyncio.Event()
        self._next_search_ms = 0

    async def start(self) -> None:
        """Fetch the keys, and then keep them up to date. Raises OSError, ValueError."""
        self._keys = await asyncio.to_thread(_fetch, self._endpoint)
        self._tasks.start(self._refresh())

    def find(self, key_id: str | None) -> Any:
        """Look up a key, or return None. `key_id` may be None if the provider has only one key."""
        if key_id is None and len(self._keys) == 1:
            return next(iter(self._keys.values()))

        key = self._keys.get(key_id)
        if key is None and self._clock.mono_ms() >= self._next_search_ms:
            self._next_search_ms = self._clock.mono_ms() + _MISSING_PAUSE_MS
            self._is_missing.set()
        return key

    async def _refresh(self) -> None:
        wait_s = self._refresh_s
        while True:
            try:
                async with asyncio.timeout(wait_s):
                    await self._is_missing.wait()
            except TimeoutError:
                pass  # time for the periodic refresh
            self._is_missing.clear()

            try:
                self._keys = await asyncio.to_thread(_fetch, self._endpoint)
                wait_s = self._refresh_s
            except (OSError, ValueError) as error:
                _log.warning("OAuth JWKS refresh of %s encountered an error: %s", self._endpoint.url, error)
                wait_s = min(_RETRY_S, self._refresh_s)


def _fetch(endpoint: ProviderEndpoint) -> dict[str | None, Any]:
    """Download the signing keys from the URL `endpoint`. Raises OSError, ValueError."""
    content = endpoint.fetch()
    try:
        key_set = jwt.PyJWKSet.from_json(decode_text(content, "The content"))
    except Exception as error:  # noqa: BLE001  # PyJWT raises assorted errors for unexpected JSON
        raise ValueError(f"{endpoint.url} has no usable keys: {error}") from None
    return {key.key_id: key.key for key in key_set.keys if key.public_key_use in (None, "sig")}
