"""Find settings that Ottla does not support, and those that it ignores."""

from collections.abc import Iterator, Mapping

from ottla.config.config_exception import ConfigException
from ottla.config.value_types import parse_type
from ottla.server.config.definitions import AUTHORIZER, BROKER, KAFKA_SERIES
from ottla.server.config.misspelt import unknown_names
from ottla.server.config.support import BROKER_IGNORED, BROKER_UNSUPPORTED
from ottla.server.config.synonyms import without_listener
from ottla.server.config.tiering import is_applied, is_plugin_setting

_OF_LISTENERS = ("ssl.", "sasl.", "connections.max.reauth.ms")
"""Settings that may be set for one listener, as `listener.name.NAME.KEY`."""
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
"""Java classes in `_KAFKA_PACKAGE` whose behaviour is built into Ottla, by mechanism and setting."""


def check_supported(properties: Mapping[str, str]) -> None:
    """Raise ConfigException for the first unsupported setting that differs from its default."""
    unsupported = {name: reason for reason, names in BROKER_UNSUPPORTED.items() for name in names}
    for given, value in properties.items():
        name = without_listener(given)
        key = _without_mechanism(name)
        if key in unsupported and not _is_default(key, value) and not _is_built_in(name, value):
            raise ConfigException(
                f"{given} can't be set: {unsupported[key]}. Remove it, or leave it at its default."
            )
        if given != name and name in BROKER and not name.startswith(_OF_LISTENERS):
            raise ConfigException(
                f"{given} can't be set: single listeners can't have their own {name} yet. Remove it."
            )


def _without_mechanism(name: str) -> str:
    """Return a setting such as `plain.sasl.login.class` without its SASL mechanism."""
    key = name.partition(".")[2]
    return key if key.startswith("sasl.") else name


def _is_default(key: str, value: str) -> bool:
    return parse_type(key, value, BROKER[key].type) == BROKER[key].default_value()


def _is_built_in(name: str, value: str) -> bool:
    return any(
        value.strip() == f"{_KAFKA_PACKAGE}.{class_name}" for class_name in _BUILT_IN_CLASSES.get(name, ())
    )


def ignored_keys(properties: Mapping[str, str]) -> Iterator[tuple[list[str], str]]:
    """Yield the given settings that have no effect, grouped by the reason.

    Settings that Kafka does not have come last.
    """
    for reason, names in BROKER_IGNORED.items():
        found = [name for name in names if name in properties]
        if found:
            yield found, reason
    unused = [name for name in AUTHORIZER.names() if name in properties]
    if unused and not properties.get("authorizer.class.name"):
        yield unused, "authorizer.class.name is not set, so all clients may do everything"
    if tuning := [name for name in properties if is_plugin_setting(name) and not is_applied(name)]:
        yield tuning, "Ottla's tiered storage has no such settings"
    for name, meant in unknown_names(properties).items():
        reason = f"Kafka {KAFKA_SERIES} knows no such configuration"
        yield [name], reason if meant is None else f"{reason} (did you mean {meant}?)"
