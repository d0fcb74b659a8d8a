"""Limits the connection creation rate, in total and per address (KIP-612)."""

from collections import OrderedDict
from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.server.core.metadata.client_quotas import ClientQuotasImage
from ottla.server.core.quotas.quota import address_quotas
from ottla.server.core.quotas.rate import Rate, Windows

_ADDRESSES_MAX: Final = 10_000
"""The maximum number of addresses whose connection rates are tracked."""


class Delay(NamedTuple):
    """How long to throttle a new connection, and whether to reject it afterwards."""

    ms: int
    """How long the connection waits before its first request is handled."""
    is_refused: bool
    """Whether the connection is closed after the delay, because its address has exceeded its quota."""


class ConnectionRates:
    """Measures how quickly clients are opening new connections (Kafka's `ConnectionQuotas`)."""

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._all = Rate(windows)
        self.max_per_second = 2**31 - 1
        """The value of `max.connection.creation.rate`."""
        self._limits: dict[str | None, float] = {}
        self._hosts: Mapping[str, str] = {}
        self._by_address: OrderedDict[str, Rate] = OrderedDict()

    def set_quotas(self, quotas: ClientQuotasImage) -> None:
        self._limits = address_quotas(quotas)

    def hosts(self) -> list[str]:
        """Return the IP addresses and host names that have a quota of their own."""
        return [host for host in self._limits if host is not None]

    def set_host_names(self, by_address: Mapping[str, str]) -> None:
        """Map IP addresses to the host names that have their own quota."""
        self._hosts = by_address

    def add(self, address: str, now_ms: int) -> Delay:
        """Count a new connection, and return how long to delay it."""
        limit = self._limits.get(self._hosts.get(address, address), self._limits.get(None))
        if limit is not None:
            rate = self._rate(address)
            rate.record(1, now_ms)
            throttle_ms = self._cap_delay(rate.throttle_ms(limit, now_ms))
            if throttle_ms:
                rate.record(-1, now_ms)  # rejected connections don't count towards the rate
                return Delay(throttle_ms, is_refused=True)

        self._all.record(1, now_ms)
        return Delay(self._cap_delay(self._all.throttle_ms(self.max_per_second, now_ms)), is_refused=False)

    def _cap_delay(self, throttle_ms: int) -> int:
        return min(throttle_ms, self._windows.size_ms)

    def _rate(self, address: str) -> Rate:
        rate = self._by_address.pop(address, None) or Rate(self._windows)
        self._by_address[address] = rate
        if len(self._by_address) > _ADDRESSES_MAX:
            self._by_address.popitem(last=False)
        return rate
