"""Validates changes to dynamic broker settings, with Kafka's error messages (`DynamicBrokerConfig`)."""

from collections.abc import Iterable, Mapping
from typing import Final

from ottla.config.config_exception import ConfigException
from ottla.server.config.definitions import BROKER, DYNAMIC_BROKER
from ottla.server.config.synonyms import without_listener

_CLUSTER_LEVEL: Final = ("max.connections", "max.connection.creation.rate", "num.network.threads")
"""Per-listener settings that can also be set as a cluster-wide default."""


def check_dynamic(properties: Mapping[str, str], *, per_broker: bool) -> None:
    """Raise ConfigException unless all `properties` can be set dynamically, per broker or cluster-wide."""
    _reject_if_any(non_dynamic_names(properties), "Cannot update these configs dynamically")
    _reject_if_any(
        unprefixed_tls_names(properties),
        "These security configs can be dynamically updated only per-listener using the listener prefix",
    )
    check_types(properties)
    if not per_broker:
        _reject_if_any(
            per_broker_only_names(properties),
            "Cannot update these configs at default cluster level, broker id must be specified",
        )


def check_types(properties: Mapping[str, str]) -> None:
    """Raise ConfigException if any value is invalid, including those with a listener prefix.

    As in Kafka, `config.providers` is checked only when it has a listener prefix.
    """
    checked = {
        without_listener(name): value
        for name, value in properties.items()
        if not name.startswith("config.providers")
    }
    DYNAMIC_BROKER.check(checked, drop_duplicates=False)


def non_dynamic_names(names: Iterable[str]) -> list[str]:
    return [name for name in names if name in BROKER and name not in DYNAMIC_BROKER]


def unprefixed_tls_names(names: Iterable[str]) -> list[str]:
    return [name for name in names if _is_tls(name)]


def per_broker_only_names(names: Iterable[str]) -> list[str]:
    return [name for name in names if _is_per_broker(name)]


def _is_tls(name: str) -> bool:
    """Return whether `name` is a dynamic TLS setting (`SslConfigs.RECONFIGURABLE_CONFIGS`)."""
    return name.startswith(("ssl.keystore.", "ssl.truststore.")) or name == "ssl.key.password"


def _is_per_broker(name: str) -> bool:
    if name in DYNAMIC_BROKER:
        return DYNAMIC_BROKER[name].update_mode == "per-broker"
    base = without_listener(name)
    return base != name and base not in _CLUSTER_LEVEL


def _reject_if_any(names: list[str], reason: str) -> None:
    if names:
        raise ConfigException(f"{reason}: [{', '.join(names)}]")
