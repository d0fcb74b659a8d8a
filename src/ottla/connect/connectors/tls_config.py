"""Kafka's `ssl.*` settings, for connectors that use TLS with an external system."""

import ssl
from functools import cached_property
from pathlib import Path
from typing import Final, Literal

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Configurable, Secret, setting
from ottla.net.tls.contexts import client_context
from ottla.net.tls.current_context import CurrentContext
from ottla.net.tls.settings import TlsSettings
from ottla.web.tls import listener_context

JAVA_TLS_KEYS: Final = (
    "*ssl.*store.type",
    "*ssl.protocol",
    "*ssl.provider",
    "*ssl.*manager.algorithm",
    "*ssl.secure.random.*",
)
"""Settings that are safe to ignore.

Store types are detected automatically, and `ssl.enabled.protocols` limits the TLS versions.
"""
ACCESS_KEYS: Final = (
    "*auth*",
    "*user*",
    "*password*",
    "*secret*",
    "*token*",
    "*api.key*",
    "*allow*",
    "*whitelist*",
    "security.*",
)
"""Patterns that match unknown settings which were probably meant to restrict access to a port."""


class _Stores(Configurable):
    ssl_truststore_location: Path | None = None
    """The certificates to trust, as a PEM, PKCS12 or JKS file. Defaults to the system's certificates."""
    ssl_truststore_password: Secret | None = None
    """The password for the trust store."""
    ssl_keystore_location: Path | None = None
    """The connector's private key and certificate chain, as a PEM, PKCS12 or JKS file."""
    ssl_keystore_password: Secret | None = None
    """The password for the key store."""
    ssl_key_password: Secret | None = None
    """The password for the private key."""
    ssl_enabled_protocols: list[str] = setting(default=["TLSv1.2", "TLSv1.3"], importance="LOW")
    """The TLS versions to allow."""
    ssl_cipher_suites: list[str] = setting(default=[], importance="LOW")
    """The cipher suites to allow. Python's defaults apply if this is empty."""

    def _stores(self) -> TlsSettings:
        return TlsSettings(
            truststore_location=_text(self.ssl_truststore_location),
            truststore_password=_text(self.ssl_truststore_password),
            keystore_location=_text(self.ssl_keystore_location),
            keystore_password=_text(self.ssl_keystore_password),
            key_password=_text(self.ssl_key_password),
            enabled_protocols=tuple(self.ssl_enabled_protocols),
            cipher_suites=tuple(self.ssl_cipher_suites),
        )


class TlsClientConfig(_Stores):
    """TLS settings for a connector that acts as a client."""

    ssl_endpoint_identification_algorithm: Literal["https", ""] = "https"
    """How to verify the server's host name. An empty string disables the check."""

    def tls_context(self) -> ssl.SSLContext:
        """Create the client's TLS context, raising TlsError if that fails."""
        algorithm = self.ssl_endpoint_identification_algorithm
        return client_context(self._stores()._replace(endpoint_identification_algorithm=algorithm))


class TlsServerConfig(_Stores):
    """TLS settings for a connector that acts as a server. Setting a key store enables TLS."""

    ssl_client_auth: Literal["none", "requested", "required"] = "none"
    """Whether senders must present a certificate that the trust store accepts."""

    def __post_init__(self) -> None:
        if self.ssl_keystore_location is None and (
            self.ssl_client_auth != "none" or self._stores() != TlsSettings()
        ):
            raise ConfigException(
                "ssl.* settings need ssl.keystore.location. Without it, the port would have neither TLS nor "
                "client certificates."
            )

    def tls_settings(self) -> TlsSettings | None:
        if self.ssl_keystore_location is None:
            return None
        return self._stores()._replace(client_auth=self.ssl_client_auth)

    @cached_property
    def tls_context(self) -> CurrentContext | None:
        """The listener's TLS context, which reloads itself, or None if TLS is disabled.

        Raises:
            ConfigException: If the TLS settings can't be used.
        """
        settings = self.tls_settings()
        return None if settings is None else listener_context(settings)

    def certificate_expiries(self) -> dict[str, float]:
        """Return the expiry times of the current certificate chain, in epoch seconds, keyed by subject."""
        return {} if self.tls_context is None else self.tls_context.expiries()


def _text(value: Path | Secret | None) -> str | None:
    if value is None:
        return None
    return value.value if isinstance(value, Secret) else str(value)
