"""Synonyms for broker settings (`DynamicBrokerConfig.brokerConfigSynonyms`)."""

import re
from functools import cache
from typing import Final

_SYNONYM_GROUPS: Final = (
    ("log.roll.ms", "log.roll.hours"),
    ("log.roll.jitter.ms", "log.roll.jitter.hours"),
    ("log.retention.ms", "log.retention.minutes", "log.retention.hours"),
)
_FLUSH: Final = ("log.flush.interval.ms", "log.flush.scheduler.interval.ms")
OF_OAUTHBEARER = "oauthbearer.sasl.oauthbearer."
"""The prefix for mechanism-specific settings, as in `listener.name.NAME.oauthbearer.sasl.oauthbearer.*`."""
OF_MECHANISMS: Final = (
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.login.class",
    "sasl.server.callback.handler.class",
    "connections.max.reauth.ms",
)
"""Settings that can be configured per SASL mechanism, such as `plain.sasl.jaas.config`."""


def synonyms(name: str, *, with_listener_base: bool) -> tuple[str, ...]:
    """Return every name that refers to the same setting as `name`, highest priority first.

    A per-listener setting (`listener.name.internal.ssl.protocol`) falls back to the general setting that
    applies to all listeners.
    """
    for names in _SYNONYM_GROUPS:
        if name in names:
            return names
    if name == _FLUSH[0]:
        return _FLUSH

    base = listener_base(name) if with_listener_base else None
    return (name,) if base is None else (name, base)


def listener_base(name: str) -> str | None:
    """Return the general setting that a listener-prefixed setting overrides, or None."""
    match = _listener_key().fullmatch(name)
    if match is None:
        return None
    return next((key for key in OF_MECHANISMS if match[1].endswith(key)), match[1])


def without_listener(name: str) -> str:
    """Strip the `listener.name.NAME.` prefix from a setting name, if it has one."""
    match = _listener_key().fullmatch(name)
    return name if match is None else match[1]


@cache
def _listener_key() -> re.Pattern[str]:
    return re.compile(r"listener\.name\.[^.]*\.(.*)")
