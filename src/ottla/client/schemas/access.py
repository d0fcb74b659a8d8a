"""Chooses a registry's credentials and TLS settings from Confluent's client properties."""

import logging
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import urlsplit

from ottla.client.configuring.security_properties import sasl_arguments
from ottla.client.schemas.rest_client import Login, RegistryClient, parse_url
from ottla.client.schemas.tokens import INHERIT_TOKEN, TOKEN_SOURCE, configured_token
from ottla.config.config_exception import ConfigException
from ottla.net.listening import is_private
from ottla.net.tls.settings import CLIENT_KEYS, TlsSettings

_PREFIX: Final = "schema.registry."
_PASSWORD_SOURCE: Final = "basic.auth.credentials.source"  # noqa: S105
_INHERIT_PASSWORD: Final = "SASL_INHERIT"  # noqa: S105
_log = logging.getLogger("ottla.client")


def registry_settings(properties: Mapping[str, str]) -> dict[str, str]:
    """Return the properties with the optional `schema.registry.` prefix removed.

    TLS settings must have the prefix. Unprefixed `ssl.*` settings are meant for the brokers. A client that
    trusted only the brokers' private CA would reject a registry with a publicly trusted certificate.
    """
    plain = {key: text for key, text in properties.items() if not key.startswith((_PREFIX, "ssl."))}
    own = {key.removeprefix(_PREFIX): text for key, text in properties.items() if key.startswith(_PREFIX)}
    return {key: text.strip() for key, text in (plain | own).items()}


def configured_client(
    properties: Mapping[str, str], *, timeout_s: float, login: Login | None = None
) -> RegistryClient:
    """Return a client for the registry at `schema.registry.url`.

    Args:
        login: Credentials to use instead of the ones in `properties`.

    Raises:
        ValueError: A setting is invalid.
    """
    settings = registry_settings(properties)
    return RegistryClient(
        settings["url"], login or _choose_login(settings), _tls_settings(settings), timeout_s
    )


def _tls_settings(settings: Mapping[str, str]) -> TlsSettings:
    fields: dict[str, Any] = {field: settings[key] for key, field in CLIENT_KEYS.items() if key in settings}
    for key in ("enabled.protocols", "cipher.suites"):
        if names := settings.get(f"ssl.{key}"):
            fields[key.replace(".", "_")] = tuple(name.strip() for name in names.split(","))
    return TlsSettings(**fields)


def _choose_login(settings: Mapping[str, str]) -> Login:
    """Return the registry's own credentials or, if it has none and the user opted in, the Kafka login."""
    source = settings.get(_PASSWORD_SOURCE) or "URL"
    if source not in ("URL", "USER_INFO", _INHERIT_PASSWORD):
        raise ValueError(f"{_PASSWORD_SOURCE} must be URL, USER_INFO or {_INHERIT_PASSWORD}.")

    token = configured_token(settings)
    if user_info := settings.get("basic.auth.user.info"):
        name, _, password = user_info.partition(":")
        return Login(name, password, token)
    urls = [parse_url(url).geturl() for url in settings["url"].split(",")]
    if token is not None or any(urlsplit(url).username is not None for url in urls):
        return Login(token=token)  # the client reads the name and password from the URL
    if source == "USER_INFO":
        raise ValueError(f"basic.auth.user.info is missing. {_PASSWORD_SOURCE}=USER_INFO requires it.")

    if source != _INHERIT_PASSWORD and settings.get(TOKEN_SOURCE) != INHERIT_TOKEN:
        return Login()
    if not all(map(is_private, urls)):
        _log.warning("Your Kafka login was not sent to the schema registry because it doesn't use TLS.")
        return Login()
    return _kafka_login(settings)


def _kafka_login(settings: Mapping[str, str]) -> Login:
    """Return the Kafka SASL password or token. The user must opt in to each one separately."""
    inherits_token = settings.get(TOKEN_SOURCE) == INHERIT_TOKEN
    mechanism = settings.get("sasl.mechanism", "OAUTHBEARER" if inherits_token else "PLAIN")
    if mechanism == "GSSAPI":
        raise ValueError("The schema registry can't inherit a Kerberos login. Set basic.auth.user.info.")
    key, value = (
        (TOKEN_SOURCE, INHERIT_TOKEN) if mechanism == "OAUTHBEARER" else (_PASSWORD_SOURCE, _INHERIT_PASSWORD)
    )
    if settings.get(key) != value:
        raise ValueError(f"To send your {mechanism} login to the schema registry, set {key}={value}.")

    if mechanism == "OAUTHBEARER" and (token := settings.get("sasl.oauth.token")):
        return Login(token=token)
    try:
        arguments = sasl_arguments({**settings, "sasl.mechanism": mechanism})
    except ConfigException as error:
        raise ValueError(f"{key}={value} needs a Kafka login: {error}") from None
    return Login(
        arguments.get("sasl_username"), arguments.get("sasl_password"), arguments.get("sasl_oauth_token")
    )
