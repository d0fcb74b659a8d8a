"""Metrics for the certificates that a node's listeners use."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from ottla.metrics.prometheus import Family, gauge

if TYPE_CHECKING:
    from ottla.net.tls.current_context import CurrentContext


def families(contexts: Mapping[str, "CurrentContext"]) -> list[Family]:
    """Return the certificates' expiry times. `contexts` maps listener names to TLS contexts."""
    expiries = [
        ({"listener": listener, "subject": subject}, expiry_s)
        for listener, context in contexts.items()
        for subject, expiry_s in context.expiries().items()
    ]
    text = "When a listener's certificate, or a CA certificate in its chain, expires."
    return [gauge("ottla_certificate_expiry_timestamp_seconds", text, expiries)] if expiries else []
