"""A running broker's layered configuration.

From highest to lowest priority, the layers are this broker's dynamic configuration, the cluster-wide dynamic
defaults, the static configuration (server.properties), and the defaults. `check` validates a proposed
change, and `values` holds the merged result.
"""

from collections.abc import Callable, Mapping
from typing import Final

from ottla.config.config_exception import ConfigException, RequirementFailed
from ottla.server.config.broker_checks import check_values
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, DYNAMIC_BROKER
from ottla.server.config.dynamic_rules import (
    check_dynamic,
    check_types,
    non_dynamic_names,
    per_broker_only_names,
    unprefixed_tls_names,
)
from ottla.server.config.listeners import read_listeners
from ottla.server.config.reconfiguration import check_change
from ottla.server.config.support_checks import check_supported
from ottla.server.config.synonyms import synonyms, without_listener

ChangeListener = Callable[[BrokerValues], None]
ChangeValidator = Callable[[BrokerValues, BrokerValues], None]
ALTERED_AT_A_RESTART: Final = (
    "config.providers",
    "listeners",
    "listener.security.protocol.map",
    "group.consumer.assignment.interval.ms",
    "group.share.assignment.interval.ms",
)
"""Settings that Kafka can change while a broker runs, but that Ottla reads only at startup."""


class BrokerConfigs:
    """Merges a broker's configuration layers, and notifies listeners when the result changes."""

    def __init__(self, static: Mapping[str, str]) -> None:
        self.static = static
        self.dynamic_broker: Mapping[str, str] = {}
        self.dynamic_default: Mapping[str, str] = {}
        self.values = BrokerValues(static)
        self._followers: list[ChangeListener] = []
        self._checks: list[ChangeValidator] = []

    def add_check(self, check: ChangeValidator) -> None:
        """Call `check` with the old and new values before each change.

        `check` can reject the change by raising ConfigException.
        """
        self._checks.append(check)

    def follow(self, on_change: ChangeListener) -> None:
        """Call `on_change` with the current values, and again after each change."""
        self._followers.append(on_change)
        on_change(self.values)

    def update_broker(self, properties: Mapping[str, str]) -> list[str]:
        """Replace this broker's dynamic configuration, and return warnings about any ignored settings."""
        self.dynamic_broker, ignored = filter_valid_settings(properties, per_broker=True)
        return ignored + self._apply()

    def update_default(self, properties: Mapping[str, str]) -> list[str]:
        """Replace the cluster-wide dynamic defaults, and return warnings about any ignored settings."""
        self.dynamic_default, ignored = filter_valid_settings(properties, per_broker=False)
        return ignored + self._apply()

    def check(self, properties: Mapping[str, str], *, per_broker: bool) -> None:
        """Validate a proposed per-broker or cluster-wide dynamic configuration. Raises ConfigException."""
        check_dynamic(properties, per_broker=per_broker)

        broker = properties if per_broker else self.dynamic_broker
        default = self.dynamic_default if per_broker else properties
        values = self._validate(merged(self.static, default, broker))
        check_supported(properties)

        for check in self._checks:
            check(self.values, values)
        for name in ALTERED_AT_A_RESTART:
            if values.value(name) != self.values.value(name):
                raise ConfigException(
                    f"{name} can't be altered while the broker is running. Changing it requires a restart."
                )

    def _apply(self) -> list[str]:
        try:
            values = self._validate(merged(self.static, self.dynamic_default, self.dynamic_broker))
        except ConfigException as error:
            return [f"The altered configuration can't be applied: {error}"]

        if values.given != self.values.given:
            self.values = values
            for follower in self._followers:
                follower(values)
        return []

    def _validate(self, properties: Mapping[str, str]) -> BrokerValues:
        BROKER.check(properties)
        values = BrokerValues(properties)
        try:
            check_values(values, read_listeners(values))
        except RequirementFailed as error:
            raise ConfigException(f"requirement failed: {error}") from None

        check_change(self.values, values)
        return values


def merged(
    static: Mapping[str, str], default: Mapping[str, str], broker: Mapping[str, str]
) -> dict[str, str]:
    """Merge the layers, letting each setting override its synonyms in the lower layers too."""
    properties = dict(static)
    for layer in (default, broker):
        for name, value in layer.items():
            for synonym in synonyms(name, with_listener_base=False):
                properties.pop(synonym, None)
            properties[name] = value
    return properties


def filter_valid_settings(
    properties: Mapping[str, str], *, per_broker: bool
) -> tuple[dict[str, str], list[str]]:
    """Split a stored dynamic configuration into its valid settings and warnings about the rest."""
    valid = dict(properties)
    ignored = list[str]()

    def drop(names: list[str], reason: str) -> None:
        for name in names:
            valid.pop(name)
        if names:
            ignored.append(f"{reason}: [{', '.join(names)}]")

    kind = "broker" if per_broker else "default cluster"
    drop(
        [name for name, value in valid.items() if not _is_valid(name, value)],
        f"Dynamic {kind} config contains invalid values that will be ignored in",
    )
    drop(non_dynamic_names(valid), "Non-dynamic configs will be ignored")
    drop(
        unprefixed_tls_names(valid),
        "Security configs can be dynamically updated only using listener prefix, base configs will be "
        "ignored",
    )
    if not per_broker:
        drop(
            per_broker_only_names(valid),
            "Per-broker configs defined at default cluster level will be ignored",
        )

    return valid, ignored


def _is_valid(name: str, value: str) -> bool:
    if without_listener(name) not in DYNAMIC_BROKER:
        return True

    try:
        check_types({name: value})
    except ConfigException:
        return False
    return True
