"""Logs failed TLS handshakes at a limited rate."""

import logging
import ssl
from typing import Final

_WINDOW_S: Final = 60
_LINES_MAX: Final = 20
_log = logging.getLogger("ottla.web")


class HandshakeLog:
    """Logs each (address, reason) pair at most once a minute, and at most 20 lines a minute in total.

    With only an overall limit, a load balancer's health checks would drown out every real failure.
    """

    def __init__(self, name: str) -> None:
        """`name` identifies the listener's owner, such as "The connector lab"."""
        self._name = name
        self._logged_s: dict[tuple[str, str], float] = {}

    def report(self, address: str, error: ssl.SSLError, now_s: float) -> None:
        """Log a failure if the limits allow it. `address` excludes the port, and `now_s` is monotonic."""
        self._logged_s = {pair: at_s for pair, at_s in self._logged_s.items() if now_s - at_s < _WINDOW_S}
        reason = _describe(error)
        if (address, reason) not in self._logged_s and len(self._logged_s) < _LINES_MAX:
            self._logged_s[address, reason] = now_s
            _log.warning("%s could not complete a TLS handshake with %s: %s", self._name, address, reason)


def _describe(error: ssl.SSLError) -> str:
    """Return OpenSSL's reason, which is fixed text and never quotes what the client sent."""
    reason = (error.reason or "unknown reason").lower().replace("_", " ")
    return f"{reason} ({error.verify_message})" if isinstance(error, ssl.SSLCertVerificationError) else reason
