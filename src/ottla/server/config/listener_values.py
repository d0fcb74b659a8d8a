"""Per-listener configuration (`AbstractConfig.valuesWithPrefixOverride`)."""

from ottla.config.config_exception import ConfigException
from ottla.net.sasl.jaas import LoginModule, parse_jaas
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.synonyms import OF_OAUTHBEARER


def listener_values(values: BrokerValues, listener: str) -> BrokerValues:
    """Apply a listener's overrides, such as `listener.name.NAME.ssl.client.auth`, to `values`."""
    prefix = f"listener.name.{listener.lower()}."
    given = values.given
    overrides = {name.removeprefix(prefix): value for name, value in given.items() if name.startswith(prefix)}
    overrides |= {
        name.partition(".")[2]: value for name, value in overrides.items() if name.startswith(OF_OAUTHBEARER)
    }
    return BrokerValues({**given, **overrides}) if overrides else values


def mechanism_text(values: BrokerValues, mechanism: str, name: str) -> str | None:
    """Return a value that is set for one SASL mechanism, such as `scram-sha-256.sasl.jaas.config`."""
    return values.given.get(f"{mechanism.lower()}.{name}")


def login_module(mechanism: str, listener: str, values: BrokerValues) -> LoginModule:
    """Return the login module that a listener uses for a mechanism. Raises ConfigException."""
    text = mechanism_text(values, mechanism, "sasl.jaas.config")
    if text is None:
        key = f"listener.name.{listener.lower()}.{mechanism.lower()}.sasl.jaas.config"
        raise ConfigException(f"{key} is missing.")
    return parse_jaas(text)
