"""Limits the number of client connections, in total and per address (Kafka's `ConnectionQuotas`)."""

import logging
from collections import Counter, OrderedDict
from collections.abc import Mapping

from ottla.server.core.state_machine.now import Now
from ottla.server.network.connection import Connection
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.runtime.limited_log import LimitedLog

_log = logging.getLogger("kafka.network.ConnectionQuotas")


class ConnectionLimits:
    """Counts client connections, and pauses any beyond `max.connections` until others close."""

    def __init__(self) -> None:
        self.all_max = self.per_address_max = 2**31 - 1
        self.by_address_max: Mapping[str, int] = {}
        self._hosts: Mapping[str, str] = {}
        self._served: set[Connection] = set()
        self._paused: OrderedDict[Connection, None] = OrderedDict()
        self._count_by_address: Counter[str] = Counter()
        self._handshakes_by_address: Counter[str] = Counter()
        self._refusals = LimitedLog(_log, "Rejected %s more connections")

    def configure(self, all_max: int, per_address_max: int, by_address_max: Mapping[str, int]) -> None:
        """Set `max.connections`, `max.connections.per.ip` and its overrides, without closing anything."""
        self.all_max = all_max
        self.per_address_max = per_address_max
        self.by_address_max = by_address_max
        self._resume_paused()

    def set_host_names(self, by_address: Mapping[str, str]) -> None:
        """Map IP addresses to the host names that have their own connection limit."""
        self._hosts = by_address

    def add(self, connection: Connection, *, is_inter_broker: bool = False) -> int | None:
        """Count a new connection and return None.

        If the client's address has already reached its connection limit, return that limit instead.
        Connections to the inter-broker listener are never paused, so that clients can't stop replication.
        """
        address = connection.client_host
        address_max = self._limit_for(address)
        if self._count_by_address[address] >= address_max:
            return address_max

        self._count_by_address[address] += 1
        if is_inter_broker or len(self._served) < self.all_max:
            self._served.add(connection)
        else:
            connection.pause(PauseReason.CONNECTION_LIMIT)
            self._paused[connection] = None
        return None

    def start_handshake(self, address: str) -> int | None:
        """Count a TLS handshake as a connection and return None.

        If `address` has already reached its connection limit, return that limit instead.
        """
        address_max = self._limit_for(address)
        if self._count_by_address[address] + self._handshakes_by_address[address] >= address_max:
            return address_max
        self._handshakes_by_address[address] += 1
        return None

    def end_handshake(self, address: str) -> None:
        self._handshakes_by_address[address] -= 1
        if not self._handshakes_by_address[address]:
            del self._handshakes_by_address[address]

    def remove(self, connection: Connection) -> None:
        """Stop counting a closed connection. Unknown connections are ignored."""
        if connection in self._served:
            self._served.remove(connection)
        elif connection in self._paused:
            del self._paused[connection]
        else:
            return

        address = connection.client_host
        self._count_by_address[address] -= 1
        if not self._count_by_address[address]:
            del self._count_by_address[address]
        self._resume_paused()

    def log_refusal(self, address: str, address_max: int, now: Now) -> None:
        self._refusals.info(
            now,
            "Rejected connection from %s, address already has the configured maximum of %d connections.",
            address,
            address_max,
        )

    def _limit_for(self, address: str) -> int:
        return self.by_address_max.get(self._hosts.get(address, address), self.per_address_max)

    def _resume_paused(self) -> None:
        while self._paused and len(self._served) < self.all_max:
            connection, _ = self._paused.popitem(last=False)
            self._served.add(connection)
            connection.resume(PauseReason.CONNECTION_LIMIT)
