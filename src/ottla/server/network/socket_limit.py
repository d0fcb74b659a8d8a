"""Limits the number of accepted sockets, so that there are always file descriptors left for the logs."""

import logging
from collections import OrderedDict
from collections.abc import Callable
from typing import Final

from ottla.server.runtime.limited_log import LimitedLog
from ottla.server.runtime.loop.clock import Clock

_log = logging.getLogger("kafka.network.Acceptor")
_CONTROLLER_SHARE: Final = 8
"""One in this many sockets is reserved for the controller listeners."""


class SocketLimit:
    """Counts the accepted sockets.

    Once the limit is reached, a new socket evicts the oldest socket whose client is unauthenticated or
    unauthorized.
    """

    def __init__(self, sockets_max: int, clock: Clock) -> None:
        self._sockets_max = sockets_max
        self._clock = clock
        self._owners: set[object] = set()
        self._evictions: OrderedDict[object, Callable[[], bool]] = OrderedDict()
        self._refusals = LimitedLog(_log, "Rejected %s more connections", lines_max=1)

    def add(self, owner: object, evict: Callable[[], bool], *, is_for_controller: bool) -> bool:
        """Count `owner`'s socket. If there is no room, return False: the caller must close the socket.

        `evict` must close the socket unless its client is authorized, and return whether the socket was
        closed.
        """
        reserve = 0 if is_for_controller else self._sockets_max // _CONTROLLER_SHARE
        if len(self._owners) >= self._sockets_max - reserve and not self._evict_one():
            self._refusals.info(
                self._clock.now(),
                "Rejected a connection, because %d are already open. Raise the open file limit (ulimit -n).",
                len(self._owners),
            )
            return False

        self._owners.add(owner)
        self._evictions[owner] = evict
        return True

    def remove(self, owner: object) -> None:
        """Stop counting a socket. Unknown sockets are ignored."""
        self._owners.discard(owner)
        self._evictions.pop(owner, None)

    def _evict_one(self) -> bool:
        while self._evictions:
            owner, evict = self._evictions.popitem(last=False)
            if evict():
                self._owners.remove(owner)
                return True
        return False
