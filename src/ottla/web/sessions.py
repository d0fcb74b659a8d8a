"""Caches verified credentials for a short time, and rate-limits failed logins."""

import asyncio
import logging
from collections.abc import Hashable
from http import HTTPStatus
from typing import Final, NamedTuple

from ottla.web.errors import HttpError
from ottla.web.users import Authenticator, Credentials, User

SESSION_S: Final = 30
"""How long credentials are cached. A changed password or permission can therefore take this long to apply."""
_ENTRIES_MAX: Final = 10_000
_log = logging.getLogger("ottla.web")


class _FailureBudget:
    """A per-key token bucket that allows `burst` failures at once, and then one per `interval_s`."""

    def __init__(self, burst: int, interval_s: int) -> None:
        self._burst = burst
        self._interval_s = interval_s
        self._full_at_s: dict[Hashable, float] = {}

    def check(self, key: Hashable) -> None:
        """Raise HttpError if the key has used up its budget."""
        if self._full_at_s.get(key, 0) - _now_s() > (self._burst - 1) * self._interval_s:
            text = f"Too many failed logins. Try again in {self._interval_s} s."
            raise HttpError(HTTPStatus.TOO_MANY_REQUESTS, text, {"Retry-After": str(self._interval_s)})

    def spend(self, key: Hashable, failures: int = 1) -> None:
        self._full_at_s[key] = max(self._full_at_s.pop(key, 0), _now_s()) + failures * self._interval_s
        if len(self._full_at_s) > _ENTRIES_MAX:
            del self._full_at_s[next(iter(self._full_at_s))]


class _Session(NamedTuple):
    user: "asyncio.Task[User]"
    ends_s: float


class Sessions:
    """A cache of verified credentials.

    Each attempt is counted as a failure until it succeeds, which limits parallel guessing.
    """

    def __init__(self, authenticator: Authenticator) -> None:
        self._authenticator = authenticator
        self._sessions: dict[Credentials, _Session] = {}
        """The cached sessions, oldest first."""
        self._by_name = _FailureBudget(burst=5, interval_s=5)
        """The failure budget for each combination of client address and user name.

        The address is included so that an attacker at another address can't lock a user out.
        """
        self._by_address = _FailureBudget(burst=30, interval_s=1)

    async def user_of(self, credentials: Credentials, address: str) -> User:
        """Return the user with these credentials, from the cache if possible. Raises HttpError."""
        if credentials.authorization is None:
            return await self._authenticator.verify(credentials)  # there is no password or token to guess

        name = (address, hash(credentials.name))
        if credentials.name:
            self._by_name.check(name)  # check first, or a cache hit would confirm a correct guess

        self._expire()
        if credentials not in self._sessions:
            self._by_name.spend(name)
            self._by_address.check(address)
            self._by_address.spend(address)
            user = asyncio.create_task(self._verify(credentials, address, name))
            # Retrieve any error, since the client may have disconnected by then.
            user.add_done_callback(lambda task: task.cancelled() or task.exception())
            self._sessions[credentials] = _Session(user, _now_s() + SESSION_S)

        return await asyncio.shield(self._sessions[credentials].user)

    async def aclose(self) -> None:
        if running := [session.user for session in self._sessions.values() if session.user.cancel()]:
            await asyncio.wait(running)

    async def _verify(self, credentials: Credentials, address: str, name: Hashable) -> User:
        is_refused = False
        try:
            return await self._authenticator.verify(credentials)
        except HttpError as error:
            self._sessions.pop(credentials, None)
            if is_refused := error.status == HTTPStatus.UNAUTHORIZED:
                _log.info("Failed authentication with %s", address)
            raise
        finally:
            if not is_refused:
                self._by_name.spend(name, -1)
                self._by_address.spend(address, -1)

    def _expire(self) -> None:
        while self._sessions:
            oldest = next(iter(self._sessions))
            if self._sessions[oldest].ends_s > _now_s() and len(self._sessions) < _ENTRIES_MAX:
                return
            del self._sessions[oldest]


def _now_s() -> float:
    return asyncio.get_running_loop().time()
