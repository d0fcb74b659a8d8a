"""Validates dynamic certificate changes before a running broker applies them."""

from ottla.config.config_exception import ConfigException
from ottla.net.tls.contexts import server_context
from ottla.net.tls.replacement import check_replacement
from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.net.tls.stores import read_key_pair
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import listener_values


def check_certificates(listener: str, old: BrokerValues, new: BrokerValues) -> None:
    """Raise ConfigException if a listener's new certificates can't be used."""
    before, after = (TlsSettings.read(listener_values(values, listener).value) for values in (old, new))
    if before == after:
        return

    try:
        server_context(after)
        check_replacement(read_key_pair(before), read_key_pair(after), after)
    except TlsError as error:
        raise ConfigException(f"Validation of dynamic config update of SSLFactory failed: {error}") from None
