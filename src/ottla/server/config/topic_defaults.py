"""Derives topic defaults from a broker's configuration (`extractLogConfigMap`)."""

from collections.abc import Mapping

from ottla.config.value_types import format_value
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.defaults import SAFE_DEFAULTS
from ottla.server.config.kafka_definitions import TOPIC_SYNONYMS


def topic_defaults(values: BrokerValues) -> dict[str, str]:
    """Return the topic defaults that differ from Kafka's on this broker, keyed by topic setting name."""
    defaults = {name: value for name, value in SAFE_DEFAULTS.items() if name in TOPIC_SYNONYMS}
    for topic_name in TOPIC_SYNONYMS:
        synonym = given_synonym(topic_name, values.given)
        if synonym is not None:
            defaults[topic_name] = in_topic_units(values, *synonym)
    return defaults


def given_synonym(topic_name: str, given: Mapping[str, str]) -> tuple[str, int] | None:
    """Return the broker setting that provides a topic setting's default.

    The result is the broker setting's name and the factor that converts its value to the topic setting's
    unit.
    """
    for name, factor in TOPIC_SYNONYMS.get(topic_name, ()):
        if name in given:
            return name, factor
    return None


def in_topic_units(values: BrokerValues, name: str, factor: int) -> str:
    """Convert a broker setting's value to the topic setting's unit. Unlimited retention becomes -1."""
    if name.startswith("log.retention.") and factor * values.number(name) < 0:
        return "-1"
    if factor != 1:
        return str(values.number(name) * factor)
    return format_value(values.value(name)) or ""
