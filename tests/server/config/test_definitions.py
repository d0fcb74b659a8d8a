"""The generated tables match Kafka's classes, and each default is valid."""

import pytest
from tools.config.__main__ import TABLE, output

from ottla.config.config_exception import ConfigException
from ottla.config.value_types import format_value
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import (
    BROKER,
    CLIENT_METRICS,
    DYNAMIC_BROKER,
    GROUP,
    TOPIC,
    ConfigKey,
    Definitions,
)
from ottla.server.config.kafka_definitions import GROUP_SYNONYMS, TOPIC_SYNONYMS
from tests.support.oracle.apache_kafka import KAFKA_LIB

OF_BROKERS = [name for name, broker in GROUP_SYNONYMS.items() if broker and name != "streams.assignor.name"]
"""Keys whose default is the value of the broker. For the assignor it is one name of the broker's list."""

every = pytest.mark.parametrize("definitions", [BROKER, DYNAMIC_BROKER, TOPIC, GROUP, CLIENT_METRICS])


@pytest.mark.needs("kafka")
def test_the_generated_table_is_up_to_date() -> None:
    assert TABLE.read_text() == output(KAFKA_LIB)[TABLE]


def test_all_kafka_settings_are_defined() -> None:
    assert [len(each) for each in (BROKER, TOPIC, GROUP, CLIENT_METRICS)] == [379, 38, 27, 3]


@every
def test_every_default_is_valid_and_survives_a_parse_and_format_round_trip(definitions: Definitions) -> None:
    for key in definitions:
        if key.default is not None:
            assert format_value(key.parse(key.default)) == key.default


@every
def test_settings_can_be_looked_up_by_name(definitions: Definitions) -> None:
    assert [definitions[name].name for name in definitions.names()] == [key.name for key in definitions]


def test_a_password_is_sensitive() -> None:
    assert BROKER["ssl.key.password"].is_sensitive
    assert not BROKER["num.partitions"].is_sensitive


def test_the_error_names_the_first_invalid_setting_in_definition_order() -> None:
    given = {"log.flush.interval.messages": "0", "message.max.bytes": "-1", "node.id": "x"}
    with pytest.raises(ConfigException, match=r"message\.max\.bytes"):
        BROKER.check(given)


def test_duplicates_in_a_list_of_choices_are_dropped() -> None:
    assert TOPIC["cleanup.policy"].parse("delete,delete") == ("delete",)


@pytest.mark.parametrize("topic_name", TOPIC_SYNONYMS)
def test_topic_defaults_match_broker_defaults(topic_name: str) -> None:
    topic, (broker_name, factor) = TOPIC[topic_name], TOPIC_SYNONYMS[topic_name][-1]
    assert _in_units(BROKER[broker_name], factor) == topic.default


@pytest.mark.parametrize("group_name", OF_BROKERS)
def test_group_defaults_match_broker_defaults(group_name: str) -> None:
    broker_name = GROUP_SYNONYMS[group_name]
    assert broker_name is not None
    assert BROKER[broker_name].default == GROUP[group_name].default


def test_an_explicit_value_overrides_the_default() -> None:
    values = BrokerValues({"num.partitions": " 7 "})
    assert (values.number("num.partitions"), values.number("default.replication.factor")) == (7, 1)


def _in_units(key: ConfigKey, factor: int) -> str | None:
    return key.default if factor == 1 else str(int(key.default or 0) * factor)
