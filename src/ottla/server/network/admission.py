"""Limits clients' TLS handshakes, which cost far more than accepting a plaintext connection."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from ottla.server.network.connection_limits import ConnectionLimits
from ottla.server.network.connection_rates import ConnectionRates
from ottla.server.runtime.loop.clock import Clock


class Admission:
    """Applies the connection limits before the TLS handshake starts."""

    def __init__(self, limits: ConnectionLimits, rates: ConnectionRates, clock: Clock) -> None:
        self._limits = limits
        self._rates = rates
        self._clock = clock

    @asynccontextmanager
    async def handshake(self, address: str) -> AsyncIterator[bool]:
        """Wait until the client may start its handshake, or yield False if it must be disconnected."""
        address_max = self._limits.start_handshake(address)
        if address_max is not None:
            self._limits.log_refusal(address, address_max, self._clock.now())
            yield False
            return

        try:
            delay = self._rates.add(address, self._clock.mono_ms())
            await asyncio.sleep(delay.ms / 1_000)
            yield not delay.is_refused
        finally:
            self._limits.end_handshake(address)
