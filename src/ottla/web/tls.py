"""TLS for HTTP listeners, configured through Kafka's `ssl.*` settings."""

import ssl
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from ottla.config.config_exception import ConfigException, invalid
from ottla.net.tls.contexts import client_context, server_context
from ottla.net.tls.current_context import CurrentContext
from ottla.net.tls.settings import CLIENT_KEYS, TlsError, TlsSettings

_CLIENT_AUTH = ("required", "requested", "none")


def tls_settings(properties: Mapping[str, str], prefix: str) -> TlsSettings:
    """Parse the `PREFIXssl.*` settings, or `ssl.*` if there aren't any. Raises ConfigException."""
    if not any(key.startswith(f"{prefix}ssl.") for key in properties):
        prefix = ""
    values = {
        key.removeprefix(prefix): text.strip() for key, text in properties.items() if key.startswith(prefix)
    }

    settings: dict[str, Any] = {field: values[key] for key, field in CLIENT_KEYS.items() if key in values}
    for key in ("enabled.protocols", "cipher.suites"):
        if names := values.get(f"ssl.{key}"):
            settings[key.replace(".", "_")] = tuple(name.strip() for name in names.split(","))

    if (client_auth := values.get("ssl.client.auth", "none").lower()) not in _CLIENT_AUTH:
        raise invalid(
            f"{prefix}ssl.client.auth", client_auth, f"String must be one of: {', '.join(_CLIENT_AUTH)}"
        )
    return TlsSettings(**settings, client_auth=client_auth)


def listener_context(settings: TlsSettings) -> CurrentContext:
    """Return a function that supplies the current context for each connection. Raises ConfigException.

    TLS sessions belong to their context, so a client can't resume a session after the trust store has
    changed.
    """
    if settings.client_auth != "none" and not (
        settings.truststore_location or settings.truststore_certificates
    ):
        raise ConfigException(
            "Client certificates require a trust store. Without one, any certificate from a public "
            "authority could be used to log in. Set ssl.truststore.location."
        )

    try:
        return CurrentContext(server_context, lambda: settings)
    except TlsError as error:
        raise ConfigException(str(error)) from None


def peer_context(settings: TlsSettings) -> Callable[[], ssl.SSLContext]:
    """Return a TLS context factory for outgoing requests. No files are read until it is first called."""
    current = cache(lambda: CurrentContext(client_context, lambda: settings))
    return lambda: current()()  # noqa: PLW0108  # `current` must not be called yet
