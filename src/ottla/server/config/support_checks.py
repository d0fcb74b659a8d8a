"""Detects configured settings that Ottla either ignores or doesn't support."""

from collections.abc import Iterator, Mapping

from ottla.config.config_exception import ConfigException
from ottla.config.value_types import parse_type
from ottla.server.config.definitions import AUTHORIZER, BROKER, KAFKA_SERIES
from ottla.server.config.misspelt import unknown_names
from ottla.server.config.support import BROKER_IGNORED, BROKER_UNSUPPORTED
from ottla.server.config.synonyms import without_listener
from ottla.server.config.tiering import is_applied, is_plugin_setting

_PER_LISTENER = ("ssl.", "sasl.", "connections.max.reauth.ms")
"""Settings that can be overridden per listener, as `listener.name.NAME.KEY`."""
_KAFKA_PACKAGE = "org.apache.kafka.common.security"
_BUILT_IN_CLASSES = {
    "gssapi.sasl.login.class": ("kerberos.GssapiClient",),
    "oauthbearer.sasl.login.callback.handler.class": (
        "oauthbearer.OAuthBearerLoginCallbackHandler",
        "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
    ),
    "oauthbearer.sasl.oauthbearer.jwt.retriever.class": (
        "oauthbearer.ClientCredentialsJwtRetriever",
        "oauthbearer.FileJwtRetriever",
    ),
    "oauthbearer.sasl.oauthbearer.jwt.validator.class": ("oauthbearer.BrokerJwtValidator",),
    "oauthbearer.sasl.server.callback.handler.class": (
        "oauthbearer.OAuthBearerValidatorCallbackHandler",
        "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
    ),
    "plain.sasl.server.callback.handler.class": ("plain.internals.PlainServerCallbackHandler",),
}
"""Java classes in `_KAFKA_PACKAGE` whose behaviour is built into Ottla, keyed by mechanism and setting."""


def check_supported(properties: Mapping[str, str]) -> None:
    """Raise ConfigException for the first unsupported setting that differs from its default."""
    unsupported = {name: reason for reason, names in BROKER_UNSUPPORTED.items() for name in names}
    for full_name, value in properties.items():
        name = without_listener(full_name)
        key = _without_mechanism(name)
        if key in unsupported and not _is_default(key, value) and not _is_built_in(name, value):
            raise ConfigException(
                f"{full_name} can't be set: {unsupported[key]}. Remove it, or leave it at its default."
            )
        if full_name != name and name in BROKER and not name.startswith(_PER_LISTENER):
            raise ConfigException(
                f"{full_name} can't be set: {name} can't be overridden per listener yet. Remove it."
            )


def _without_mechanism(name: str) -> str:
    """Strip the SASL mechanism from a setting name such as `plain.sasl.login.class`."""
    key = name.partition(".")[2]
    return key if key.startswith("sasl.") else name


def _is_default(key: str, value: str) -> bool:
    return parse_type(key, value, BROKER[key].type) == BROKER[key].default_value()


def _is_built_in(name: str, value: str) -> bool:
    return any(
        value.strip() == f"{_KAFKA_PACKAGE}.{class_name}" for class_name in _BUILT_IN_CLASSES.get(name, ())
    )


def ignored_keys(properties: Mapping[str, str]) -> Iterator[tuple[list[str], str]]:
    """Yield the configured settings that have no effect, grouped by reason.

    Settings that are unknown to Kafka come last.
    """
    for reason, names in BROKER_IGNORED.items():
        ignored = [name for name in names if name in properties]
        if ignored:
            yield ignored, reason

    unused = [name for name in AUTHORIZER.names() if name in properties]
    if unused and not properties.get("authorizer.class.name"):
        yield unused, "authorizer.class.name is not set, so all clients have full access"

    if tuning := [name for name in properties if is_plugin_setting(name) and not is_applied(name)]:
        yield tuning, "Ottla's tiered storage has no such settings"

    for name, suggestion in unknown_names(properties).items():
        reason = f"Kafka {KAFKA_SERIES} has no such configuration"
        yield [name], reason if suggestion is None else f"{reason} (did you mean {suggestion}?)"
