"""Builds a client's `Security` (its TLS context and SASL mechanism) from its settings."""

import ssl
from collections.abc import Callable
from typing import TYPE_CHECKING

from ottla.client.core.settings import ClientSettings
from ottla.host.ports import Entropy
from ottla.net.connection_security import Security
from ottla.net.sasl.mechanism import SaslClient
from ottla.net.sasl.oauth_bearer import OauthBearer
from ottla.net.sasl.with_password import password_sasl_client

if TYPE_CHECKING:
    from ottla.net.tls.settings import TlsSettings


class NoToken(OSError):
    """The access token callback failed. The client retries, as it does after any failed connection."""


def security_of(settings: ClientSettings, entropy: Entropy) -> Security:
    """Build the TLS and SASL configuration from a client's settings. Raises ValueError."""
    tls = None
    if settings.security_protocol.endswith("SSL"):
        tls = _tls_context_factory(settings)
    if not settings.security_protocol.startswith("SASL"):
        return Security(tls)

    name = settings.sasl_mechanism or ""
    token = settings.sasl_oauth_token
    username = settings.sasl_username or ""
    password = settings.sasl_password or ""

    def mechanism(host: str) -> SaslClient:
        if name == "GSSAPI":
            return _gssapi_client(settings, host)
        password_client = password_sasl_client(name, username, password, entropy, settings.sasl_tokenauth)
        return password_client or OauthBearer(_new_token(token) if callable(token) else token or "")

    return Security(tls, mechanism)


def _new_token(source: Callable[[], str]) -> str:
    try:
        return source()
    except Exception as error:  # every HTTP or cloud library raises its own exception types
        raise NoToken(f"sasl_oauth_token raised {type(error).__name__}: {error}") from error


def _gssapi_client(settings: ClientSettings, host: str) -> SaslClient:
    from ottla.net.kerberos import GssapiClient, KerberosKeys

    keys = KerberosKeys(
        settings.sasl_kerberos_principal, settings.sasl_kerberos_keytab, settings.sasl_kerberos_ticket_cache
    )
    return GssapiClient(settings.sasl_kerberos_service_name, host, keys)


def user_of(settings: ClientSettings) -> str | None:
    """Return the user name that brokers see, or None for anonymous clients and delegation tokens."""
    if settings.security_protocol.startswith("SASL"):
        return None if settings.sasl_tokenauth else settings.sasl_username
    if settings.security_protocol == "PLAINTEXT":
        return None

    from ottla.net.tls.identity import identity_of
    from ottla.net.tls.stores import read_key_pair

    key_pair = read_key_pair(tls_settings_of(settings))
    return None if key_pair is None else identity_of(key_pair).subject


def _tls_context_factory(settings: ClientSettings) -> Callable[[], ssl.SSLContext]:
    from ottla.net.tls.contexts import client_context
    from ottla.net.tls.current_context import CurrentContext

    tls_settings = tls_settings_of(settings)
    return CurrentContext(client_context, lambda: tls_settings)


def tls_settings_of(settings: ClientSettings) -> "TlsSettings":
    from ottla.net.tls.settings import TlsSettings

    names = [name for name in TlsSettings._fields if hasattr(settings, f"ssl_{name}")]
    return TlsSettings(**{name: getattr(settings, f"ssl_{name}") for name in names})
