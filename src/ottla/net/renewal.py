"""Decides when to renew a token or other temporary credentials."""

from dataclasses import dataclass
from typing import Final

_RENEWAL_SHARE: Final = 0.8
"""The fraction of the lifetime after which credentials are renewed (`sasl.login.refresh.window.factor`)."""


@dataclass(slots=True)
class Renewal:
    """Credentials are renewed early, so they can outlast a short outage of their issuer."""

    _due_s: float = float("-inf")
    _expiry_s: float = float("-inf")

    def is_due(self, now_s: float) -> bool:
        return now_s >= self._due_s

    def on_success(self, now_s: float, expiry_s: float, *, margin_s: float = 0) -> None:
        """Schedule the next renewal, at least `margin_s` before the new credentials expire."""
        self._due_s = min(now_s + _RENEWAL_SHARE * (expiry_s - now_s), expiry_s - margin_s)
        self._expiry_s = expiry_s

    def postpone(self, now_s: float) -> bool:
        """After a failure, wait for half of the remaining lifetime. Return False if there is none."""
        self._due_s = (now_s + self._expiry_s) / 2
        return now_s < self._expiry_s
