"""Resolves host names so that a slow name server delays only the connections that are waiting for it.

The event loop's own `getaddrinfo` uses a small thread pool, and lookups can't be cancelled. A few retries for
a stopped container's name would fill that pool, blocking all other lookups and preventing the process from
exiting.
"""

import asyncio
import math
import socket
import time
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from threading import Lock, Thread

from ottla.host.system_calls import after_fork, in_connection_order

_TTL_MAX_S = 30.0
"""The longest time for which a result is reused. This matches Java's default for
`networkaddress.cache.ttl`."""
_TTL_PER_DURATION = 10
"""A result is reused for ten times as long as its lookup took.

With a fast name server, a host's new address is therefore picked up almost immediately. With a slow one, the
result outlives the connection attempt that timed out, and is ready for the next attempt.
"""


@dataclass(slots=True)
class _Lookup:
    result: Future[list[str]]
    expires_s: float = math.inf


class Resolver:
    """A thread-safe cache of the process's name lookups, which runs at most one lookup per name."""

    def __init__(self, start: Callable[[str, Future[list[str]]], None], now_s: Callable[[], float]) -> None:
        """`start` runs a background lookup that completes the future. `now_s` is a monotonic clock."""
        self._start = start
        self._now_s = now_s
        self.reset()

    def reset(self) -> None:
        """Forget all lookups.

        A forked process must call this, because it doesn't inherit the threads that run the lookups.
        """
        self._lookups: dict[str, _Lookup] = {}
        self._lock = Lock()

    def look_up(self, host: str) -> Future[list[str]]:
        """Return a future for the host's IP addresses. The future is shared, so it can't be cancelled."""
        with self._lock:
            now_s = self._now_s()
            self._lookups = {
                name: lookup for name, lookup in self._lookups.items() if now_s < lookup.expires_s
            }

            if host not in self._lookups:
                lookup = _Lookup(Future())
                lookup.result.set_running_or_notify_cancel()
                lookup.result.add_done_callback(lambda _: self._set_expiry(lookup, now_s))
                self._start(host, lookup.result)
                self._lookups[host] = lookup
            return self._lookups[host].result

    def _set_expiry(self, lookup: _Lookup, started_s: float) -> None:
        now_s = self._now_s()
        ttl_s = min(_TTL_MAX_S, _TTL_PER_DURATION * (now_s - started_s))
        lookup.expires_s = now_s if lookup.result.exception() else now_s + ttl_s


async def resolve(host: str) -> list[str]:
    """Return a host's IP addresses. The simulator's event loop supplies its own `resolver`.

    Raises:
        OSError: If the name is unknown, or the name server doesn't respond.
        ValueError: If the name is invalid.
    """
    if _is_ip_address(host):
        return [host]
    result = getattr(asyncio.get_running_loop(), "resolver", _SYSTEM).look_up(host)
    return result.result() if result.done() else await asyncio.wrap_future(result)


def _is_ip_address(host: str) -> bool:
    try:
        socket.inet_pton(socket.AF_INET6 if ":" in host else socket.AF_INET, host.partition("%")[0])
    except OSError:
        return False
    return True


def _start_thread(host: str, result: Future[list[str]]) -> None:
    def look_up() -> None:
        try:
            entries = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
        except (OSError, ValueError) as error:
            result.set_exception(error)
        else:
            result.set_result(in_connection_order([str(address[0]) for *_, address in entries]))

    try:
        Thread(target=look_up, name=f"resolver-{host}", daemon=True).start()
    except RuntimeError:  # no new threads during shutdown, but a producer may still need to flush
        look_up()


_SYSTEM = Resolver(_start_thread, time.monotonic)
after_fork(_SYSTEM.reset)
