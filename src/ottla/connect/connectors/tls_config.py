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
"""Harmless settings: the type of a store is detected, and `ssl.enabled.protocols` limits the versions."""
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
"""Patterns for unknown settings that may be meant to protect a port."""


class _Stores(Configurable):
    ssl_truststore_location: Path | None = None
    """The certificates to trust, as PEM, PKCS12 or JKS. Default: those of the system."""
    ssl_truststore_password: Secret | None = None
    """The password of the trust store."""
    ssl_keystore_location: Path | None = None
    """The connector's own key with its certificates, as PEM, PKCS12 or JKS."""
    ssl_keystore_password: Secret | None = None
    """The password of the key store."""
    ssl_key_password: Secret | None = None
    """The password of the key."""
    ssl_enabled_protocols: list[str] = setting(default=["TLSv1.2", "TLSv1.3"], importance="LOW")
    """The allowed versions of TLS."""
    ssl_cipher_suites: list[str] = setting(default=[], importance="LOW")
    """The allowed cipher suites. Default: those of Python."""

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
    """The TLS settings of a connector that acts as a client."""

    ssl_endpoint_identification_algorithm: Literal["https", ""] = "https"
    """An empty string disables host name verification."""

    def tls_context(self) -> ssl.SSLContext:
        """Create the client's TLS context. Raises TlsError."""
        algorithm = self.ssl_endpoint_identification_algorithm
        return client_context(self._stores()._replace(endpoint_identification_algorithm=algorithm))


class TlsServerConfig(_Stores):
    """The TLS settings of a connector that acts as a server. A key store enables TLS."""

    ssl_client_auth: Literal["none", "requested", "required"] = "none"
    """Whether senders need a certificate that the trust store accepts."""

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
        """The listener's self-reloading context, or None without TLS. Raises ConfigException."""
        settings = self.tls_settings()
        return None if settings is None else listener_context(settings)

    def certificate_expiries(self) -> dict[str, float]:
        """Return when the certificate in use and its issuers expire, in epoch seconds by subject."""
        return {} if self.tls_context is None else self.tls_context.expiries()


def _text(value: Path | Secret | None) -> str | None:
    if value is None:
        return None
    return value.value if isinstance(value, Secret) else str(value)
