"""Logs tiered storage problems, which tend to hit many partitions at once and recur on every retry."""

import logging
from typing import Final

from ottla.server.runtime.loop.clock import Clock

_log = logging.getLogger("org.apache.kafka.server.log.remote.storage.RemoteLogManager")
_QUIET_MS: Final = 60_000


class Problems:
    """Logs each problem at most once a minute."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._logged_ms: dict[str, int] = {}

    def report(self, consequence: str, cause: Exception) -> None:
        now_ms = self._clock.mono_ms()
        self._logged_ms = {
            text: at_ms for text, at_ms in self._logged_ms.items() if now_ms - at_ms < _QUIET_MS
        }
        if (text := f"{consequence} {cause}") not in self._logged_ms:
            self._logged_ms[text] = now_ms
            _log.error("%s", text)
