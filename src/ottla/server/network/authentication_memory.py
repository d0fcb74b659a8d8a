"""Bounds the memory, and so the number, of unauthenticated and unauthorized connections.

Above the limit, the node finds the address that holds the most memory, and closes its longest idle
connection. The large and the small connections of an address count separately. So an attacker loses its own
connections. To evict an honest client at the same address, the attacker must open hundreds of connections
within one round trip.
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
"""Estimated memory of a TLS connection.

Plaintext connections count the same, because their number must be limited too. The event loop reads or closes
all ready sockets before it serves any, which takes about 30 µs per socket.
"""
HANDSHAKE_BYTES: Final = 320 * _KIB
"""Assumed memory of a TLS handshake. The node can't see how much the client sends during it."""
TLS_READ_AHEAD_BYTES: Final = 768 * _KIB
"""Estimated memory of the encrypted bytes that the event loop still reads from a paused connection."""
_COPIES: Final = 4
"""How many copies of a client's bytes TLS and the SASL mechanism may keep."""
_SMALL_BYTES_MAX: Final = 128 * _KIB

_Group = tuple[str, bool]
"""The key of a connection group: the client's address, and whether the connections are large."""


@dataclass(slots=True)
class _Held:
    """The memory of one connection."""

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
    """The connections of one node that are in their TLS handshake or SASL exchange, or are unauthorized."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._held: dict[object, _Held] = {}
        self._owners: dict[_Group, dict[object, None]] = {}
        """The connections of each group, longest idle first."""
        self._group_bytes: Counter[_Group] = Counter()
        self._held_bytes = 0
        self._evictions = LimitedLog(_log, "Closed %s more unauthorized connections", lines_max=1)

    def add(self, owner: object, address: str, size: int, evict: Callable[[], bool]) -> None:
        """Count a new connection.

        `evict` closes the connection unless its client is authorized by then, and returns whether it did.
        """
        self._count(owner, _Held(address, evict, size))

    def grow(self, owner: object, read_bytes: int, buffer_bytes: int) -> None:
        """Count that `read_bytes` have arrived, and that the receive buffer now has `buffer_bytes`."""
        if (held := self._held.get(owner)) is not None:
            self.remove(owner)
            held.lasting_bytes += _COPIES * read_bytes
            held.buffer_bytes = buffer_bytes
            self._count(owner, held)

    def remove(self, owner: object) -> None:
        """Stop counting a connection. Does nothing for an unknown connection."""
        if (held := self._held.pop(owner, None)) is not None:
            group = held.group
            del self._owners[group][owner]
            self._group_bytes[group] -= held.size
            self._held_bytes -= held.size
            if not self._owners[group]:
                del self._owners[group], self._group_bytes[group]

    def _count(self, owner: object, held: _Held) -> None:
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
