"""Tests for loading a node's configuration from server.properties."""

import pytest

from ottla.config.config_exception import ConfigException
from ottla.server.node.configuration.files import environment_properties
from ottla.server.node.configuration.node_config import node_config, with_overrides

COMBINED = {
    "process.roles": "broker,controller",
    "node.id": "3",
    "listeners": "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "3@127.0.0.1:9093",
    "log.dirs": "/data/a, /data/b",
}


def refusal(**changes: str) -> str:
    properties = COMBINED | {key.replace("_", "."): value for key, value in changes.items()}
    with pytest.raises(ConfigException) as refused:
        node_config(properties)
    return str(refused.value)


def test_a_combined_node_has_both_roles() -> None:
    assert node_config(COMBINED).roles == {"broker", "controller"}


def test_the_metadata_log_is_in_the_first_directory_by_default() -> None:
    config = node_config(COMBINED)
    assert (config.log_dirs, config.metadata_log_dir) == (("/data/a", "/data/b"), "/data/a")


def test_the_metadata_log_may_have_its_own_directory() -> None:
    assert node_config(COMBINED | {"metadata.log.dir": "/meta"}).metadata_log_dir == "/meta"


def test_listeners_use_the_configured_addresses() -> None:
    bound = [(each.name, each.kind, each.host, each.port) for each in node_config(COMBINED).listeners]
    assert bound == [
        ("PLAINTEXT", "broker", "127.0.0.1", 9092),
        ("CONTROLLER", "controller", "127.0.0.1", 9093),
    ]


def test_clients_get_the_advertised_address() -> None:
    config = node_config(COMBINED | {"advertised.listeners": "PLAINTEXT://kafka.example:19092"})
    assert [(each.host, each.port) for each in config.advertised if each.kind == "broker"] == [
        ("kafka.example", 19092)
    ]


def test_a_controller_bound_to_all_interfaces_advertises_its_voter_address() -> None:
    listeners = "PLAINTEXT://:9092,CONTROLLER://:9093"
    config = node_config(
        COMBINED | {"listeners": listeners, "controller.quorum.voters": "3@kafka.example:19093"}
    )
    assert (config.controller_listener.host, config.controller_listener.port) == ("kafka.example", 19093)


def test_the_protocol_map_sets_the_listener_security_protocol() -> None:
    protocols = "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SSL"
    config = node_config(COMBINED | {"listener.security.protocol.map": protocols})
    assert [each.security_protocol.name for each in config.advertised] == ["SASL_PLAINTEXT", "SSL"]


def test_a_bracketed_ipv6_address_is_parsed() -> None:
    listeners = "PLAINTEXT://[::1]:9092,CONTROLLER://127.0.0.1:9093"
    assert node_config(COMBINED | {"listeners": listeners}).listeners[0].host == "::1"


def test_broker_id_is_a_legacy_alias_for_node_id() -> None:
    given = {key: value for key, value in COMBINED.items() if key != "node.id"} | {"broker.id": "3"}
    assert node_config(given).node_id == 3


def test_a_missing_setting_is_named_in_the_error() -> None:
    assert (
        refusal(process_roles="")
        == "Configuration 'process.roles' must not be empty. Valid values include: [broker, controller]"
    )


def test_an_advertised_wildcard_address_is_rejected() -> None:
    text = refusal(advertised_listeners="PLAINTEXT://0.0.0.0:9092")
    assert "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0" in text


def test_two_listeners_on_the_same_port_are_rejected() -> None:
    text = refusal(listeners="PLAINTEXT://localhost:9092,CONTROLLER://localhost:9092")
    assert "Each listener must have a different port" in text


def test_overrides_take_precedence_over_the_file() -> None:
    assert with_overrides({"a": "1"}, ["a=2", "b=x=y", "c="]) == {"a": "2", "b": "x=y", "c": ""}


def test_an_override_without_a_key_is_rejected() -> None:
    with pytest.raises(ConfigException, match="--override takes key=value, not 'nonsense'"):
        with_overrides({}, ["nonsense"])


def test_environment_variables_map_to_properties_as_in_the_kafka_image() -> None:
    variables = {
        "KAFKA_NODE_ID": "1",
        "KAFKA_LISTENER_NAME_A__B___C_SSL_KEY": "x",
        "KAFKA_HEAP_OPTS": "-Xmx1G",
        "KAFKA_LOG4J_ROOT_LOGLEVEL": "WARN",
        "HOME": "/root",
    }
    assert environment_properties(variables) == {"node.id": "1", "listener.name.a_b-c.ssl.key": "x"}


def test_environment_values_are_parsed_like_values_in_a_file() -> None:
    assert environment_properties({"KAFKA_LOG_DIRS": "  C:\\\\data"}) == {"log.dirs": "C:\\data"}
