"""Sets up a service's listeners, TLS and authentication from its configuration."""

from ipaddress import ip_network
from pathlib import Path

from ottla.config.config_exception import ConfigException
from ottla.net.tls.settings import TlsSettings
from ottla.web.cluster_authenticator import (
    ClusterAuthenticator,
    has_http_credentials,
    requires_authentication,
)
from ottla.web.config import ServiceConfig
from ottla.web.listeners import parse_listeners
from ottla.web.local_authenticators import CertificateAuthenticator, PasswordFile
from ottla.web.service import Service
from ottla.web.tls import tls_settings
from ottla.web.users import Authenticator


def http_service(
    config: ServiceConfig, key: str = "listeners", *, tls_prefix: str = "", password_file: Path | None = None
) -> Service:
    """Build a service for the listeners in the setting `key`. Raises ConfigException.

    If the cluster requires authentication, then so does the service.
    """
    listeners = parse_listeners(key, getattr(config, key.replace(".", "_")))
    has_tls = any(listener.scheme == "https" for listener in listeners)
    tls = tls_settings(config.properties, tls_prefix) if has_tls else None

    authenticator = _authenticator(config, config.rest_password_file or password_file, tls)
    if (
        authenticator is None
        and requires_authentication(config.client_settings())
        and not config.rest_behind_proxy
    ):
        raise ConfigException(
            "The cluster requires authentication, so the REST interface must too. It can't pass on the "
            "certificates or Kerberos tickets of its users. "
            f"Set rest.password.file, or {tls_prefix}ssl.client.auth=required. "
            f"If a proxy protects {config.title.lower()}, set rest.behind.proxy=true."
        )

    return Service(
        name=config.title,
        listeners=listeners,
        tls=tls,
        authenticator=authenticator,
        proxies=[ip_network(address) for address in config.proxy_addresses],
        is_behind_proxy=config.rest_behind_proxy,
        allowed_origins=config.access_control_allow_origin,
    )


def _authenticator(
    config: ServiceConfig, password_file: Path | None, tls: TlsSettings | None
) -> Authenticator | None:
    cluster = config.client_settings()
    if password_file is not None:
        return PasswordFile(password_file)
    if has_http_credentials(cluster):
        return ClusterAuthenticator(cluster, config.user_claim)
    return CertificateAuthenticator() if tls is not None and tls.client_auth == "required" else None
