"""Polls the cluster with each user's own credentials, so that the brokers decide what the user sees."""

import asyncio
import logging
from contextlib import suppress
from dataclasses import replace
from http import HTTPStatus
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.settings import ClientSettings
from ottla.console.config import ConsoleConfig
from ottla.console.watching.denials import IS_POLLING, DenialCachingCluster
from ottla.console.watching.groups import GroupTracker
from ottla.console.watching.history import SPAN_MS, History
from ottla.console.watching.services import Services
from ottla.console.watching.snapshot import Snapshot, take_snapshot
from ottla.overview.dead_letters import DeadLetterTopics
from ottla.overview.text import Text
from ottla.overview.tiering.copies import RemoteCopies
from ottla.protocol.errors import KafkaError
from ottla.web.errors import HttpError, unavailable
from ottla.web.tokens import Person, has_expired, issued_at_s, token_owner
from ottla.web.users import Credentials, User

_POLL_S: Final = 5
_QUICK_S: Final = 0.4
"""How long a page waits for a fresh snapshot before falling back to the previous one."""
_FIRST_S: Final = 8
"""How long a page waits for the first snapshot, or for a fresh one after a change."""
_PAUSE_FACTOR: Final = 3
"""How long to pause between polls, as a multiple of the last poll's duration. This keeps polling a large
cluster from taking more than a quarter of the time."""
_USERS_MAX: Final = 100
_LOGINS_PER_USER_MAX: Final = 5
"""The maximum number of watchers per user. Without a limit, one user could start a watcher for every token
they obtain."""
_READERS_MAX: Final = 4
_log = logging.getLogger("ottla.console")


class StillLoading(HttpError):
    """The first poll hasn't finished yet."""

    def __init__(self) -> None:
        text = Text("The console is still loading the state of the cluster.")
        super().__init__(HTTPStatus.SERVICE_UNAVAILABLE, text, {"Retry-After": "1"})


class Watcher:
    """Polls the cluster for one user, and holds their connections and snapshots."""

    def __init__(
        self, settings: ClientSettings, services: Services, user_name: str, *, credentials: Credentials
    ) -> None:
        """Create a watcher.

        `credentials` must match `settings`, and is empty for the console's own watcher.
        """
        self._credentials = credentials
        if credentials.token and settings.sasl_mechanism == "OAUTHBEARER":  # `renew` may replace the token
            settings = replace(settings, sasl_oauth_token=lambda: self._credentials.token)
        settings = replace(
            settings,
            client_id="ottla-console",
            default_api_timeout_ms=6_000,
            request_timeout_ms=4_000,
            socket_connection_setup_timeout_ms=2_000,
        )

        self.cluster = DenialCachingCluster(settings)
        self.services = services
        self.user_name = user_name
        self.readers = asyncio.Semaphore(_READERS_MAX)
        """Limits concurrent record reads, because each one buffers megabytes and they all share a
        connection."""
        self.history = History()
        self.groups = GroupTracker(self.cluster)
        self.dead_letters = DeadLetterTopics(self.cluster)

        self.latest: Snapshot | None = None
        self.error = ""
        """Why the last poll failed, or an empty string. If it is set, `latest` is out of date."""
        self.used_s = _now_s()
        self._copies = RemoteCopies(timeout_s=1)  # the next poll picks up where this one stopped
        self._is_ended = False
        self._poll_s = 0.0
        """The duration of the last poll."""
        self._is_wanted = asyncio.Event()
        self._next_poll = self._first_poll = asyncio.Event()
        """Set when the next poll finishes. A poll that is already in progress doesn't count."""

    async def snapshot(self) -> Snapshot:
        """Return the freshest snapshot available without a long wait. Raises HttpError if there is none."""
        if self.latest is None and not self.error:
            await self._wait(self._first_poll, _FIRST_S)
        elif self._poll_s < _QUICK_S:
            await self.refresh(_QUICK_S)

        if self.latest is None:
            if not self.error:
                raise StillLoading
            text = Text(
                "No broker at {address} is responding. {error}",
                address=self.cluster.address,
                error=self.error,
            )
            raise unavailable(text)
        return self.latest

    async def refresh(self, timeout_s: float = _FIRST_S) -> None:
        """Poll immediately (after a change, for example), and wait up to `timeout_s` for the result."""
        self._is_wanted.set()
        await self._wait(self._next_poll, timeout_s)

    def renew(self, credentials: Credentials) -> None:
        """Switch to another verified token for the same person, unless it is older than the current one.

        Someone who uses two browsers has two valid tokens at once. Open connections send the new token the
        next time the brokers ask them to re-authenticate.
        """
        if credentials == self._credentials:
            return

        is_paused = has_expired(self._credentials)
        if is_paused or issued_at_s(credentials) >= issued_at_s(self._credentials):
            self._credentials = credentials
            self.services.renew(credentials)
        if is_paused:
            self._is_wanted.set()

    def end(self) -> None:
        """Stop after the current poll."""
        self._is_ended = True
        self._is_wanted.set()

    async def run(self) -> None:
        """Poll the cluster until the watcher has gone unused for the entire span of its history.

        Polling pauses while the user's token is expired.
        """
        IS_POLLING.set(True)
        while not self._is_ended and _now_s() - self.used_s < SPAN_MS / 1000:
            self._is_wanted.clear()

            finished = self._next_poll
            self._next_poll = asyncio.Event()
            started_s = _now_s()
            if not has_expired(self._credentials):
                await self._poll()
            self._poll_s = _now_s() - started_s
            finished.set()

            await self._wait(
                self._is_wanted, _POLL_S if self.error else max(_POLL_S, _PAUSE_FACTOR * self._poll_s)
            )

    async def aclose(self) -> None:
        await self.cluster.close()
        await self.services.aclose()

    async def _poll(self) -> None:
        try:
            self.latest = await take_snapshot(self.cluster, self.groups, self._copies)
            self.error = ""
            self.history.add(self.latest)
        except CallTimedOut:  # the original message is written for client logs, not for users
            self.error = Text("The brokers did not respond in time.")
        except KafkaError as error:
            self.error = str(error)
        except Exception as error:  # noqa: BLE001  # the next poll may succeed
            _log.exception("Polling the cluster failed.")
            self.error = type(error).__name__

    @staticmethod
    async def _wait(event: asyncio.Event, timeout_s: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await event.wait()


class Watchers:
    """Keeps one watcher per set of Kafka credentials, or one per person when single sign-on is used.

    Users without credentials share the console's own watcher.
    """

    def __init__(self, config: ConsoleConfig) -> None:
        self._config = config
        self._own_settings = config.client_settings()
        self._watchers: dict[Credentials | Person | None, Watcher] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def of(self, user: User, credentials: Credentials, name: str) -> Watcher:
        """Return a user's watcher, starting it if necessary. Raises HttpError."""
        key = None if user.settings is None else self._key(credentials)
        if key not in self._watchers:
            own = [
                login
                for login, watcher in self._watchers.items()
                if isinstance(login, Credentials) and name and watcher.user_name == name
            ]
            if len(own) >= _LOGINS_PER_USER_MAX:
                self.end(min(own, key=lambda login: self._watchers[login].used_s))
            if len(self._watchers) >= _USERS_MAX:
                text = Text("This console is already serving {n} users. Try again later.", n=_USERS_MAX)
                raise HttpError(HTTPStatus.SERVICE_UNAVAILABLE, text)

            self._watchers[key] = self._new_watcher(user, credentials, name)
            self._tasks.add(task := asyncio.create_task(self._run(key, self._watchers[key])))
            task.add_done_callback(self._tasks.discard)
        elif isinstance(key, Person):
            self._watchers[key].renew(credentials)

        self._watchers[key].used_s = _now_s()
        return self._watchers[key]

    def end(self, credentials: Credentials) -> None:
        """Stop the watcher for these credentials. If they are used again, a new watcher is started."""
        if watcher := self._watchers.pop(self._key(credentials), None):
            watcher.end()

    async def aclose(self) -> None:
        if running := [task for task in self._tasks if task.cancel()]:
            await asyncio.wait(running)

    def _key(self, credentials: Credentials) -> Credentials | Person:
        """Return the key that identifies a user's watcher.

        With single sign-on, watchers are keyed by person, so that their charts survive when the proxy
        refreshes the token.
        """
        person = token_owner(credentials) if self._config.sso_token_header else None
        return person or credentials

    def _new_watcher(self, user: User, credentials: Credentials, name: str) -> Watcher:
        if user.settings is None:
            return Watcher(self._own_settings, Services(self._config, None), name, credentials=Credentials())
        return Watcher(user.settings, Services(self._config, credentials), name, credentials=credentials)

    async def _run(self, key: Credentials | Person | None, watcher: Watcher) -> None:
        try:
            await watcher.run()
        finally:
            if self._watchers.get(key) is watcher:
                del self._watchers[key]
            await watcher.aclose()


def _now_s() -> float:
    return asyncio.get_running_loop().time()
