"""Limits the memory used by unauthenticated and unauthorized connections, and therefore their number.

When the limit is exceeded, the node finds the address that is using the most memory, and closes that
address's longest-idle connection. An address's large and small connections are counted separately. This way,
an attacker loses its own connections first: to evict a legitimate client at the same address, the attacker
would have to open hundreds of connections within one round trip.
"""

import logging
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from ottla.server.runtime.limited_log import LimitedLog
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.memory_budget import AUTHENTICATION_BYTES_MAX

_log = logging.getLogger("kafka.network.Acceptor")
_KIB: Final = 1024
CONNECTION_BYTES: Final = 64 * _KIB
"""The estimated memory used by a TLS connection.

Plaintext connections are charged the same amount, because their number must be limited too: the event loop
reads or closes every ready socket before it serves any of them, which takes about 30 µs per socket.
"""
HANDSHAKE_BYTES: Final = 320 * _KIB
"""The memory that we assume a TLS handshake uses.

This is a fixed amount, because the node can't see how much the client sends during a handshake.
"""
TLS_READ_AHEAD_BYTES: Final = 768 * _KIB
"""An estimate of how many encrypted bytes the event loop may still read from a paused connection."""
_COPIES: Final = 4
"""How many copies of a client's bytes TLS and the SASL mechanism may keep."""
_SMALL_BYTES_MAX: Final = 128 * _KIB

_Group = tuple[str, bool]
"""Identifies a group of connections by client address and by whether they are large."""


@dataclass(slots=True)
class _Usage:
    """The memory charged to one connection."""

    address: str
    evict: Callable[[], bool]
    lasting_bytes: int
    buffer_bytes: int = 0

    @property
    def size(self) -> int:
        return self.lasting_bytes + self.buffer_bytes

    @property
    def group(self) -> _Group:
        return self.address, self.size > _SMALL_BYTES_MAX


class AuthenticationMemory:
    """Tracks the memory used by connections that are unauthorized, or still negotiating TLS or SASL."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._held: dict[object, _Usage] = {}
        self._owners: dict[_Group, dict[object, None]] = {}
        """The connections in each group, starting with the one that has been idle the longest."""
        self._group_bytes: Counter[_Group] = Counter()
        self._held_bytes = 0
        self._evictions = LimitedLog(_log, "Closed %s more unauthorized connections", lines_max=1)

    def add(self, owner: object, address: str, size: int, evict: Callable[[], bool]) -> None:
        """Start tracking a new connection.

        `evict` must close the connection, unless the client has been authorized in the meantime, and return
        whether the connection was closed.
        """
        self._count(owner, _Usage(address, evict, size))

    def grow(self, owner: object, read_bytes: int, buffer_bytes: int) -> None:
        """Record that `read_bytes` have arrived, and that the receive buffer now holds `buffer_bytes`."""
        if (held := self._held.get(owner)) is not None:
            self.remove(owner)
            held.lasting_bytes += _COPIES * read_bytes
            held.buffer_bytes = buffer_bytes
            self._count(owner, held)

    def remove(self, owner: object) -> None:
        """Stop tracking a connection. Unknown connections are ignored."""
        if (held := self._held.pop(owner, None)) is not None:
            group = held.group
            del self._owners[group][owner]
            self._group_bytes[group] -= held.size
            self._held_bytes -= held.size
            if not self._owners[group]:
                del self._owners[group], self._group_bytes[group]

    def _count(self, owner: object, held: _Usage) -> None:
        self._held[owner] = held
        self._owners.setdefault(held.group, {})[owner] = None
        self._group_bytes[held.group] += held.size
        self._held_bytes += held.size

        while self._held_bytes > AUTHENTICATION_BYTES_MAX:
            self._evict_one()

    def _evict_one(self) -> None:
        largest = max(self._group_bytes, key=self._group_bytes.__getitem__)
        owner = next(iter(self._owners[largest]))
        held = self._held[owner]
        self.remove(owner)

        if held.evict():
            self._evictions.info(
                self._clock.now(),
                "Closing connection from %s: too many unauthenticated or unauthorized connections",
                held.address,
            )
