"""Finds mistakes in the configuration of a client that Kafka's clients ignore or don't explain."""

from collections.abc import Mapping
from typing import Final

from ottla.protocol.config_exception import ConfigException
from ottla.server.config.definitions import BROKER
from ottla.server.config.jaas import parse_jaas
from ottla.server.config.misspelt import similar

_OWN_KEYS: Final = ("bootstrap.servers", "sasl.jaas.config", "sasl.mechanism", "security.protocol")
"""Keys that only clients have. The others for TLS and logins are the same for nodes."""
_SECURITY: Final = "org.apache.kafka.common.security"
_MODULES: Final = {
    "PLAIN": f"{_SECURITY}.plain.PlainLoginModule",
    "SCRAM-SHA-256": f"{_SECURITY}.scram.ScramLoginModule",
    "SCRAM-SHA-512": f"{_SECURITY}.scram.ScramLoginModule",
    "OAUTHBEARER": f"{_SECURITY}.oauthbearer.OAuthBearerLoginModule",
}
"""The login module that Java clients need for a mechanism."""


def check_client_properties(given: Mapping[str, str]) -> None:
    """Raise ConfigException if a key is misspelt, or if Java clients can't use the login module."""
    known = {*_OWN_KEYS, *[name for name in BROKER.names() if name.startswith(("sasl.", "ssl."))]}
    for name in given:
        meant = None if name in known else similar(name, known)
        if meant is not None:
            raise ConfigException(f"Did you mean {meant} by {name}?")
    needed = _MODULES.get(given.get("sasl.mechanism", ""))
    if needed is None or "sasl.jaas.config" not in given:
        return
    module = parse_jaas(given["sasl.jaas.config"]).name
    if module != needed:
        raise ConfigException(
            f"sasl.jaas.config has the login module {module}, but {given['sasl.mechanism']} needs {needed}."
        )
