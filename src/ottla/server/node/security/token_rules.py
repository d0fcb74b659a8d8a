"""Reads the rules for which access tokens a listener accepts (`BrokerJwtValidator.configure`)."""

from ottla.config.config_exception import ConfigException
from ottla.server.config.broker_values import BrokerValues
from ottla.server.core.security.access_tokens import TokenRules

_PREFIX = "sasl.oauthbearer."


def token_rules(values: BrokerValues) -> TokenRules:
    """Read the token validation rules from a listener's configuration.

    Raises ConfigException if the expected issuer or audience is missing, unless the configuration explicitly
    allows skipping that check.
    """
    issuer = values.optional_text(f"{_PREFIX}expected.issuer")
    audience = values.words(f"{_PREFIX}expected.audience")

    if not audience and not values.flag(f"{_PREFIX}allow.unverified.audience"):
        raise _unset(
            "expected.audience",
            'the token\'s audience ("aud") claim can be verified',
            "the audience(s) that identify this cluster",
            "audience",
        )
    if issuer is None and not values.flag(f"{_PREFIX}allow.unverified.issuer"):
        raise _unset(
            "expected.issuer",
            'the token\'s issuer ("iss") claim can be verified',
            "the issuer URL of the OAuth/OIDC provider that signs the tokens",
            "issuer",
        )

    return TokenRules(
        issuer,
        audience,
        values.text(f"{_PREFIX}sub.claim.name"),
        values.number(f"{_PREFIX}clock.skew.seconds"),
    )


def required_url(values: BrokerValues) -> str:
    """Return the URL of the identity provider's signing keys. Raises ConfigException if it isn't set."""
    key = f"{_PREFIX}jwks.endpoint.url"
    url = values.optional_text(key)
    if url is None:
        raise ConfigException(
            f'The OAuth validator for the broker requires "{key}" to be configured so that JWT '
            f'signatures can be verified, but it was not set. Set "{key}" to the OAuth/OIDC provider\'s JWKS '
            "endpoint URL for this listener. Unlike Apache Kafka, Ottla accepts no unsigned tokens."
        )
    return url


def _unset(name: str, purpose: str, value: str, claim: str) -> ConfigException:
    key = f"{_PREFIX}{name}"
    switch = f"{_PREFIX}allow.unverified.{claim}"
    return ConfigException(
        f'The OAuth validator for the broker requires "{key}" to be configured so that {purpose}, but it was '
        f'not set. Set "{key}" to {value}, or set "{switch}" to true to accept tokens regardless of their '
        f"{claim}."
    )
