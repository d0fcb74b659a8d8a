"""Measures how busy the event loop is, and how late it runs scheduled work."""

import asyncio
from bisect import bisect_left
from time import thread_time
from typing import Final

from ottla.metrics.prometheus import Family, Histogram, gauge, histogram
from ottla.metrics.sensors import Rates
from ottla.server.runtime.loop.clock import Clock

_TICK_S: Final = 0.1
_BOUNDS_S: Final = (0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
_IDLE_NAMES: Final = (
    "kafka_network_socketserver_networkprocessoravgidle_percent",
    "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
)
"""Kafka's idle metrics for its two thread pools. In Ottla, both measure the event loop."""


class EventLoopMeter:
    """Measures the event loop. Created at the first scrape, so that it costs nothing until then."""

    def __init__(self, clock: Clock, started_s: float) -> None:
        self._mono_s = clock.mono_s
        self._rates = Rates(started_s)
        self._lags = [0] * (len(_BOUNDS_S) + 1)
        self._lag_sum_s = 0.0

    async def measure_lag(self) -> None:
        """Measure how late a timer fires, ten times per second."""
        while True:
            due_s = self._mono_s() + _TICK_S
            await asyncio.sleep(_TICK_S)
            lag_s = max(self._mono_s() - due_s, 0.0)
            self._lags[bisect_left(_BOUNDS_S, lag_s)] += 1
            self._lag_sum_s += lag_s

    def families(self) -> list[Family]:
        """Return the metrics. Must be called from the event loop's thread."""
        (busy,) = self._rates.per_second(self._mono_s(), thread_time())
        idle_text = "Fraction of the last 30 to 60 seconds in which the event loop used no CPU, 0 to 1."
        lags = Histogram(_BOUNDS_S, list(self._lags), self._lag_sum_s)
        return [
            *(gauge(name, idle_text, max(1 - busy, 0.0)) for name in _IDLE_NAMES),
            histogram("ottla_event_loop_lag_seconds", "How late the event loop runs a timer.", [({}, lags)]),
        ]
