"""Detects that a broker's process has exited, because its listeners refuse new connections.

When the process exits, its listeners close their connections and refuse new ones. Only ECONNREFUSED counts as
evidence, because it is a response from the broker's machine. Timeouts, unknown host names and connections
that close immediately can all happen with a live broker.

Listeners without TLS are preferred, because they respond to ApiVersions before the client authenticates,
which distinguishes a broker from a proxy in front of it. For a TLS listener, the watch opens a bare TCP
connection and sends nothing, so it needs no certificate and the broker doesn't see a failed authentication.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto

from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.net.channel import Channel, Disconnected
from ottla.net.dialer import Dialer
from ottla.net.resolver import resolve
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.runtime.loop.clock import Clock

_log = logging.getLogger("kafka.controller.QuorumController")
_CONNECT_S = 1.0
_RETRY_MS = 100
_RENEWAL_MAX_S = 30.0
_SEARCH_BACKOFF = Backoff(initial_ms=_RETRY_MS, max_ms=60_000)
_RECONNECT_BACKOFF = Backoff(initial_ms=_RETRY_MS, max_ms=1_000)
"""The backoff for reconnecting.

A broker that closes every new connection immediately already has too many, so the watch must not add load.
"""


class _Outcome(Enum):
    """The result of a connection attempt."""

    ACCEPTED = auto()
    REFUSED = auto()
    UNKNOWN = auto()


@dataclass(frozen=True, slots=True)
class ListenerWatch:
    """Stays connected to one of a broker's listeners, and tries the others if that one refuses."""

    client_id: str
    dialer: Dialer
    clock: Clock
    entropy: Entropy
    idle_max_ms: int
    """`connections.max.idle.ms`, after which a broker logs an incomplete TLS handshake as failed."""

    async def run(self, name: str, endpoints: Sequence[Endpoint], on_dead: Callable[[int], None]) -> None:
        """Watch a broker until cancelled. Listeners that don't accept connections initially are ignored.

        Args:
            name: How to refer to the broker in log messages.
            on_dead: Called repeatedly while the broker is dead, with the monotonic time of the latest attempt
                in ms.
        """
        listeners = await self._find(endpoints)
        watched = listeners[0]
        while True:
            _log.info("%s responds at %s:%d.", name, watched.host, watched.port)
            await self._hold_until_refused(watched)
            watched = await self._report_until_accepted(listeners, on_dead)

    async def _find(self, endpoints: Sequence[Endpoint]) -> list[Endpoint]:
        """Wait until the broker accepts connections, and return the endpoints that accepted one."""
        without_tls = [endpoint for endpoint in endpoints if not _has_tls(endpoint)]
        failures = 0
        while True:
            outcomes = await self._probe(without_tls or await _with_ip_addresses(endpoints))
            if accepting := _accepting(outcomes):
                return accepting
            failures += 1
            await asyncio.sleep(_SEARCH_BACKOFF.delay_s(failures, self.entropy))

    async def _hold_until_refused(self, endpoint: Endpoint) -> None:
        """Stay connected to a listener, reconnecting as needed until it refuses a connection."""
        hold_s = self._renewal_s if _has_tls(endpoint) else None
        early_ends = 0
        while True:
            started_ms = self.clock.mono_ms()
            if await self._hold(endpoint, hold_s) is _Outcome.REFUSED:
                return

            interval_ms = _RECONNECT_BACKOFF.without_jitter_ms(early_ends + 1)
            remaining_ms = started_ms + interval_ms - self.clock.mono_ms()
            early_ends = early_ends + 1 if remaining_ms > 0 else 0
            await asyncio.sleep(max(0, remaining_ms) / 1000)

    async def _report_until_accepted(
        self, listeners: Sequence[Endpoint], on_dead: Callable[[int], None]
    ) -> Endpoint:
        """Call `on_dead` while the broker is dead. Return the first listener to accept a connection again."""
        is_dead = False
        while True:
            checked_ms = self.clock.mono_ms()
            outcomes = await self._probe(listeners)
            if accepting := _accepting(outcomes):
                return accepting[0]

            # Once the broker counts as dead, keep it that way, because a container loses its name and address
            # soon after its process exits.
            is_dead = is_dead or _indicates_exit(outcomes)
            if is_dead:
                on_dead(checked_ms)
            await asyncio.sleep(_RETRY_MS / 1000)

    @property
    def _renewal_s(self) -> float:
        """How long to hold a bare connection before renewing it, so its handshake never times out."""
        return min(_RENEWAL_MAX_S, self.idle_max_ms / 2000) if self.idle_max_ms > 0 else _RENEWAL_MAX_S

    async def _probe(self, endpoints: Sequence[Endpoint]) -> dict[Endpoint, _Outcome]:
        return {endpoint: await self._hold(endpoint, hold_s=0) for endpoint in endpoints}

    async def _hold(self, endpoint: Endpoint, hold_s: float | None) -> _Outcome:
        """Connect, and wait up to `hold_s` seconds for the broker to close the connection."""
        closed = asyncio.Event()
        try:
            connection = await self._connect(endpoint, closed.set)
        except (OSError, Disconnected) as error:
            cause = error.__cause__ if isinstance(error, Disconnected) else error
            return _Outcome.REFUSED if isinstance(cause, ConnectionRefusedError) else _Outcome.UNKNOWN

        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(hold_s):
                    await closed.wait()
        finally:
            connection.close()
        return _Outcome.ACCEPTED

    async def _connect(self, endpoint: Endpoint, on_close: Callable[[], None]) -> Channel | asyncio.Transport:
        """Return an open connection. Raises OSError and Disconnected."""
        if not _has_tls(endpoint):
            return await self.dialer.probe(
                endpoint.host, endpoint.port, self.client_id, timeout_s=_CONNECT_S, on_close=on_close
            )
        async with asyncio.timeout(_CONNECT_S):
            transport, _ = await asyncio.get_running_loop().create_connection(
                lambda: _BareConnection(on_close), endpoint.host, endpoint.port
            )
        return transport


class _BareConnection(asyncio.Protocol):
    """A connection that sends nothing and discards whatever it receives."""

    def __init__(self, on_close: Callable[[], None]) -> None:
        self._on_close = on_close

    def connection_lost(self, exc: Exception | None) -> None:
        self._on_close()


async def _with_ip_addresses(endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    """Return one endpoint per IP address, skipping any names that this node can't resolve."""
    resolved = []
    for endpoint in endpoints:
        with suppress(OSError, ValueError):
            resolved += [endpoint._replace(host=address) for address in await resolve(endpoint.host)]
    return resolved


def _accepting(outcomes: dict[Endpoint, _Outcome]) -> list[Endpoint]:
    return [endpoint for endpoint, outcome in outcomes.items() if outcome is _Outcome.ACCEPTED]


def _indicates_exit(outcomes: dict[Endpoint, _Outcome]) -> bool:
    """Return whether these failed attempts show that the broker's process has exited.

    With TLS, every listener must refuse the connection. Without TLS, one refusal is enough, because the other
    listeners have failed to respond to ApiVersions, which is how a proxy behaves when its broker is gone.
    """
    refusals = [outcome is _Outcome.REFUSED for outcome in outcomes.values()]
    return all(refusals) if any(map(_has_tls, outcomes)) else any(refusals)


def _has_tls(endpoint: Endpoint) -> bool:
    return endpoint.security_protocol in (SecurityProtocol.SSL, SecurityProtocol.SASL_SSL)
