"""Obtains a bearer token, as configured by the `bearer.auth.*` settings of Confluent's serializers."""

from collections.abc import Callable, Mapping
from typing import Final

from ottla.config.config_exception import ConfigException

TOKEN_SOURCE: Final = "bearer.auth.credentials.source"  # noqa: S105
INHERIT_TOKEN: Final = "SASL_OAUTHBEARER_INHERIT"  # noqa: S105
_ENDPOINT: Final = "bearer.auth.issuer.endpoint.url"


def configured_token(keys: Mapping[str, str]) -> str | Callable[[], str] | None:
    """Return a static token, or a function that fetches one from an identity provider. Raises ValueError."""
    source = keys.get(TOKEN_SOURCE)
    if not source or source == INHERIT_TOKEN:  # an explicit token wins over the Kafka login
        return keys.get("bearer.auth.token") or None
    if source == "STATIC_TOKEN":
        return _required(keys, "bearer.auth.token")
    if source != "OAUTHBEARER":
        raise ValueError(f"{TOKEN_SOURCE} must be STATIC_TOKEN, OAUTHBEARER or {INHERIT_TOKEN}.")

    from ottla.net.access_token_source import AccessTokenSource  # imported late: it loads cryptography
    from ottla.net.provider_endpoint import configured_endpoint

    trust = {key: text for key, text in keys.items() if key.startswith("ssl.truststore.")}
    try:
        endpoint = configured_endpoint(_ENDPOINT, _required(keys, _ENDPOINT), trust)
    except ConfigException as error:
        raise ValueError(str(error)) from None
    id_, secret = (_required(keys, f"bearer.auth.client.{part}") for part in ("id", "secret"))
    return AccessTokenSource(endpoint, id_, secret, keys.get("bearer.auth.scope"))


def _required(keys: Mapping[str, str], key: str) -> str:
    if not keys.get(key):
        raise ValueError(f"{key} is missing. {keys[TOKEN_SOURCE]} requires it.")
    return keys[key]
