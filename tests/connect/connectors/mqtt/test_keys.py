import pytest

from ottla.connect import ConfigException
from ottla.connect.connectors.mqtt.config import Server, parse_server
from ottla.connect.connectors.mqtt.sink import MqttSinkConnector
from ottla.connect.connectors.mqtt.source import MqttSourceConnector

LEAST = {"mqtt.server.uri": "tcp://host", "mqtt.topics": "a"}


def test_each_scheme_has_a_default_port() -> None:
    assert parse_server("tcp://host") == Server("host", 1883, uses_tls=False)
    assert parse_server("mqtts://[::1]/") == Server("::1", 8883, uses_tls=True)


@pytest.mark.parametrize(
    "uri", ["tcp://ana:secret@host", "secret:1883", "ws://secret", "tcp://host:secret", "tcp://secret..a"]
)
def test_an_invalid_uri_is_rejected_without_being_quoted(uri: str) -> None:
    with pytest.raises(ConfigException, match="must have the form") as caught:
        MqttSourceConnector.from_properties(LEAST | {"mqtt.server.uri": uri})
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize(
    ("key", "value", "reason"),
    [
        ("mqtt.qos", "2", "before Kafka has it"),
        ("mqtt.topics", "", "1 to 65535 bytes"),
        ("mqtt.topics", "ward/7,ward/+", "each message twice"),
        ("mqtt.password", "secret", "needs mqtt.username"),
        ("mqtt.ssl.trust.store.path", "/ca.pem", "require ssl://"),
        ("kafka.topic", "k" * 250, "1 to 249"),
        ("kafka.topic", "..", "1 to 249"),
        ("mqtt.routes", "a -> .", "1 to 249"),
        ("mqtt.username", "ana\tb", "control characters"),
        pytest.param("mqtt.password", "p" * 65_536, "not be longer than 65535 bytes", id="long password"),
    ],
)
def test_an_invalid_setting_value_is_rejected(key: str, value: str, reason: str) -> None:
    with pytest.raises(ConfigException, match=reason):
        MqttSourceConnector.from_properties(LEAST | {key: value})


@pytest.mark.parametrize(("filters", "count"), [("a,b", 1), ("a,$share/g/b", 3)])
def test_only_shared_subscriptions_are_split_into_several_tasks(filters: str, count: int) -> None:
    assert len(MqttSourceConnector.from_properties(LEAST | {"mqtt.topics": filters}).split(3)) == count


def test_similarly_named_connectors_use_different_client_ids_for_their_tasks() -> None:
    source = MqttSourceConnector.from_properties(LEAST)
    ids = [source.client_id(name, task) for name in ("ward", "ward-1", "1-ward") for task in range(3)]
    assert len(set(ids)) == len(ids)


def test_the_sink_requires_a_choice_about_retained_messages() -> None:
    with pytest.raises(ConfigException, match=r"mqtt\.retained\.enabled"):
        MqttSinkConnector.from_properties({"mqtt.server.uri": "tcp://host"})
