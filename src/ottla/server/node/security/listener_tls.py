"""Builds a listener's TLS contexts from the configuration."""

import ssl
from collections.abc import Callable

from ottla.config.config_exception import ConfigException
from ottla.net.tls.current_context import CurrentContext
from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values


def listener_tls(
    create: Callable[[TlsSettings], ssl.SSLContext], listener: str, current: Callable[[], BrokerValues]
) -> CurrentContext:
    """Return the client-side or server-side TLS context for a listener. Raises ConfigException."""
    try:
        return CurrentContext(create, lambda: TlsSettings.read(listener_values(current(), listener).value))
    except TlsError as error:
        raise ConfigException(f"Listener {listener} can't use TLS. {error}") from None
