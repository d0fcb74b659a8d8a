"""Tests that Kafka accepts and rejects the same configurations, with the same messages."""

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from ottla.config.config_exception import ConfigException
from ottla.server.config.definitions import BROKER
from ottla.server.node.configuration.node_config import node_config
from tests.server.config.conftest import Ask
from tests.server.config.strategies import texts_for

pytestmark = pytest.mark.needs("kafka")
COMBINED = {
    "process.roles": "broker,controller",
    "node.id": "1",
    "listeners": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "1@localhost:9093",
    "log.dirs": "/data",
}
BROKER_ONLY = {
    "process.roles": "broker",
    "node.id": "2",
    "listeners": "PLAINTEXT://localhost:9092",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.bootstrap.servers": "localhost:9093",
}
CONTROLLER_ONLY = {
    "process.roles": "controller",
    "node.id": "1",
    "listeners": "CONTROLLER://localhost:9093",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "1@localhost:9093,2@other:9093",
}
NODES = st.sampled_from([COMBINED, BROKER_ONLY, CONTROLLER_ONLY])
NAMES = ("PLAINTEXT", "CONTROLLER", "INTERNAL", "internal", "SSL", "")
HOSTS = ("", "localhost", "0.0.0.0", "127.0.0.1", "[::1]", "::1", "a b", "kafka.example")
endpoint = st.builds(
    "{}://{}:{}".format, st.sampled_from(NAMES), st.sampled_from(HOSTS), st.sampled_from([0, 9092, 9093])
)
endpoints = st.lists(st.one_of(endpoint, st.sampled_from(["nonsense", "PLAINTEXT://x"])), max_size=3).map(
    ",".join
)
LISTENER_KEYS = st.fixed_dictionaries(
    {},
    optional={
        "listeners": endpoints,
        "advertised.listeners": endpoints,
        "controller.listener.names": st.sampled_from(
            ["CONTROLLER", "controller", "CONTROLLER,INTERNAL", "X"]
        ),
        "inter.broker.listener.name": st.sampled_from(["PLAINTEXT", "INTERNAL", "internal", "CONTROLLER"]),
        "security.inter.broker.protocol": st.sampled_from(["PLAINTEXT", "plaintext", "NONE"]),
        "listener.security.protocol.map": st.sampled_from(
            [
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
                "INTERNAL:PLAINTEXT",
                "X:NONE",
                "INTERNAL:plaintext, X:SSL",
            ]
        ),
        "controller.quorum.voters": st.sampled_from(["1@a:1", "2@a:1", "1@0.0.0.0:9093", "a@b:1", "1@a", ""]),
        "controller.quorum.bootstrap.servers": st.sampled_from(["", "a:1", "a"]),
        "process.roles": st.sampled_from(["broker", "controller", "broker,controller", "broker,broker"]),
    },
)
PLAIN_KEYS = [key for key in BROKER if key.type != "CLASS"]


def _names_a_key(error: ConfigException) -> bool:
    return any(name in error.sentence for name in BROKER.names())


def ours(properties: dict[str, str]) -> str:
    try:
        node_config(properties)
    except ConfigException as error:
        return f"refused: {error}" if _names_a_key(error) else f"refused without a key: {error}"
    return "ok"


def theirs(ask: Ask, properties: dict[str, str]) -> str:
    """Return the message without Scala's prefix `requirement failed`."""
    response: str = ask("node", broker=properties)
    return response.replace("refused: requirement failed: ", "refused: ")


def assert_same(ask: Ask, properties: dict[str, str]) -> None:
    """Compare both results. Details of Kafka's string handling in its message are ignored."""
    our, their = ours(properties), theirs(ask, properties)
    for internal in ("begin 0, end", "For input string", "/ by zero"):
        if internal in their:
            their = their.partition(internal)[0]
            our = our[: len(their)]
    assert our == their


@settings(max_examples=120, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(NODES, st.sampled_from(PLAIN_KEYS).flatmap(lambda key: st.tuples(st.just(key.name), texts_for(key))))
@example(COMBINED, ("broker.id", "0"))
@example(COMBINED, ("group.consumer.assignors", "none"))
@example(COMBINED, ("group.share.assignors", "none"))
@example(COMBINED, ("group.streams.assignors", "none"))
@example(COMBINED, ("group.streams.rack.aware.assignment.tags", "a, a"))
def test_value_validation_matches_kafka_for_every_setting(
    kafka: Ask,
    node: dict[str, str],
    change: tuple[str, str],
) -> None:
    properties = node | dict([change])
    assert_same(kafka, properties)


@settings(max_examples=120, deadline=None)
@given(NODES, LISTENER_KEYS)
@example(COMBINED, {"advertised.listeners": "PLAINTEXT://0.0.0.0:9092"})
@example(COMBINED, {"inter.broker.listener.name": "NOWHERE"})
@example(BROKER_ONLY, {"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093"})
@example(CONTROLLER_ONLY, {"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093"})
def test_listener_and_voter_validation_matches_kafka(
    kafka: Ask,
    node: dict[str, str],
    changes: dict[str, str],
) -> None:
    properties = node | changes
    assert_same(kafka, properties)


@pytest.mark.parametrize("left_out", ["node.id", "process.roles", "controller.listener.names", "listeners"])
@pytest.mark.parametrize(
    "node", [COMBINED, BROKER_ONLY, CONTROLLER_ONLY], ids=lambda node: node["process.roles"]
)
def test_errors_for_missing_settings_match_kafka(kafka: Ask, node: dict[str, str], left_out: str) -> None:
    properties = {key: value for key, value in node.items() if key != left_out}
    assert_same(kafka, properties)
