"""Tests for broker configuration precedence and for validating changes."""

from collections.abc import Mapping

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.config.config_exception import ConfigException
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, DYNAMIC_BROKER
from ottla.server.config.dynamic_rules import check_dynamic
from ottla.server.config.topic_defaults import topic_defaults
from tests.server.config.conftest import Ask
from tests.server.config.strategies import texts_for
from tests.server.config.test_rules import outcome

STATIC = {
    "process.roles": "broker,controller",
    "broker.id": "1",
    "node.id": "1",
    "listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "1@localhost:9093",
}


def broker(**static: str) -> BrokerConfigs:
    return BrokerConfigs({**STATIC, **_dotted(static)})


def _dotted(names: Mapping[str, str]) -> dict[str, str]:
    return {name.replace("_", "."): value for name, value in names.items()}


def test_dynamic_broker_configurations_override_dynamic_defaults_and_the_file() -> None:
    configs = broker(message_max_bytes="1")
    configs.update_default({"message.max.bytes": "2"})
    assert configs.values.number("message.max.bytes") == 2
    configs.update_broker({"message.max.bytes": "3"})
    assert configs.values.number("message.max.bytes") == 3
    configs.update_broker({})
    assert configs.values.number("message.max.bytes") == 2
    configs.update_default({})
    assert configs.values.number("message.max.bytes") == 1


def test_a_dynamic_configuration_overrides_its_synonyms_in_other_units() -> None:
    configs = broker(log_retention_minutes="5")
    configs.update_broker({"log.retention.ms": "1000"})
    assert topic_defaults(configs.values)["retention.ms"] == "1000"
    assert not configs.values.is_given("log.retention.minutes")


def test_callbacks_receive_the_current_values_and_each_change() -> None:
    told: list[int] = []
    configs = broker()

    def note(values: BrokerValues) -> None:
        told.append(values.number("message.max.bytes"))

    configs.follow(note)
    configs.update_broker({"message.max.bytes": "7"})
    configs.update_broker({"message.max.bytes": "7"})
    configs.update_broker({})
    assert told == [1_048_588, 7, 1_048_588]


@pytest.mark.parametrize(
    ("altered", "reason"),
    [
        (
            {"node.id": "5", "message.max.bytes": "7"},
            "Non-dynamic configs will be ignored: [node.id]",
        ),
        (
            {"message.max.bytes": "7", "log.retention.ms": "x"},
            "Dynamic default cluster config contains invalid values that will be ignored in: "
            "[log.retention.ms]",
        ),
        (
            {"message.max.bytes": "7", "listeners": "PLAINTEXT://a:1"},
            "Per-broker configs defined at default cluster level will be ignored: [listeners]",
        ),
    ],
)
def test_invalid_stored_configurations_are_reported_and_the_others_apply(
    altered: dict[str, str], reason: str
) -> None:
    configs = broker()
    assert configs.update_default(altered) == [reason]
    assert configs.values.number("message.max.bytes") == 7
    assert configs.values.number("node.id") == 1


def test_an_invalid_combination_of_configurations_changes_nothing() -> None:
    configs = broker()
    (reason,) = configs.update_broker({"log.local.retention.ms": "999999999999"})
    assert reason.startswith("The altered configuration can't be applied: Invalid value")
    assert not configs.values.is_given("log.local.retention.ms")


def test_listeners_do_not_change_while_the_broker_runs() -> None:
    with pytest.raises(ConfigException, match="listeners can't be altered while the broker is running"):
        broker().check(
            {"listeners": "PLAINTEXT://localhost:9099,CONTROLLER://localhost:9093"}, per_broker=True
        )


def test_settings_for_unsupported_features_cannot_be_altered() -> None:
    with pytest.raises(ConfigException, match="can't be cordoned yet"):
        broker().check({"cordoned.log.dirs": "*"}, per_broker=True)


def test_configuration_providers_are_ignored() -> None:
    check_dynamic({"config.providers": "a,,b"}, per_broker=False)


def test_listener_configuration_providers_are_validated() -> None:
    with pytest.raises(ConfigException, match="values must not be empty"):
        check_dynamic({"listener.name.internal.config.providers": "a,,b"}, per_broker=True)


def test_a_dynamic_list_with_duplicates_is_rejected() -> None:
    with pytest.raises(ConfigException, match=r"^Configuration 'listeners' values must not be duplicated\.$"):
        check_dynamic({"listeners": "a,a"}, per_broker=True)


@pytest.mark.needs("kafka")
@given(data=st.data(), per_broker=st.booleans())
@settings(max_examples=500, deadline=None)
def test_the_set_of_alterable_configurations_matches_kafka(
    kafka: Ask, data: st.DataObject, per_broker: bool
) -> None:
    name = data.draw(st.sampled_from([*BROKER.names(), *DYNAMIC_BROKER.names(), "my.own"]))
    key = DYNAMIC_BROKER.get(name) or BROKER.get(name)
    value = "x" if key is None else data.draw(texts_for(key))
    prefix = data.draw(st.sampled_from(["", "", "", "listener.name.internal."]))
    configs = {prefix + name: value}
    ours = outcome(lambda: check_dynamic(configs, per_broker=per_broker))
    assert ours == kafka("dynamic", configs=configs, per_broker=per_broker)
