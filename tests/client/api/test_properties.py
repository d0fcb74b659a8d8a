"""Settings can come from a properties file or from the environment."""

from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from ottla.client import Admin, Consumer, Producer, environment_properties
from ottla.client.connecting.cluster import cluster_of

FILE = """
bootstrap.servers=kafka.example:9093
security.protocol=sasl_plaintext
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
    username="ana" password="secret";
acks=1
linger.ms = 20
enable.idempotence=false
group.id=ward
auto.offset.reset=by_duration:PT1H
partition.assignment.strategy=org.apache.kafka.clients.consumer.RoundRobinAssignor
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "client.properties").write_text(FILE)
    return tmp_path / "client.properties"


def values(client: Any, *names: str) -> list[object]:
    return [getattr(cluster_of(client).settings, name) for name in names]


def test_each_client_reads_its_own_settings_from_a_file(file: Path, caplog: pytest.LogCaptureFixture) -> None:
    assert values(Producer(properties=file), "acks", "linger_ms", "enable_idempotence") == [1, 20, False]
    assert values(
        Consumer("vitals", properties=str(file)), "auto_offset_reset", "partition_assignment_strategy"
    ) == [timedelta(hours=1), ["roundrobin"]]
    assert values(Admin(properties=file), "sasl_username", "sasl_password") == ["ana", "secret"]
    assert not caplog.text


def test_keyword_arguments_take_precedence(file: Path) -> None:
    producer = Producer(properties=file, linger_ms=1, sasl_password="new")
    assert values(producer, "linger_ms", "sasl_username", "sasl_password") == [1, "ana", "new"]


def test_environment_variables_map_to_properties(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WARD_LINGER_MS", "7")
    monkeypatch.setenv("WARD_HOME", "/opt/kafka")
    assert environment_properties("WARD_") == {"linger.ms": "7"}


def test_an_unknown_property_triggers_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    Producer(properties={"metrics.num.samples": "2"})
    assert caplog.messages == ["The client ignores these settings: ['metrics.num.samples']"]


def test_a_misspelled_property_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"Did you mean security\.protocol"):
        Producer(properties={"securty.protocol": "SSL"})


def test_an_invalid_value_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"Invalid value soon for configuration linger\.ms"):
        Producer(properties={"linger.ms": "soon"})


@pytest.mark.parametrize(
    "settings",
    [
        {"sasl_mechanism": "PLAIN", "sasl_username": "ana", "sasl_password": "secret"},
        {"security_protocol": "SSL", "sasl_username": "ana"},
        {"ssl_truststore_location": "authority.pem"},
        {"properties": {"sasl.mechanism": "PLAIN"}},
    ],
)
def test_security_settings_that_the_protocol_does_not_use_are_rejected(settings: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match="has no effect with security_protocol"):
        Admin(**settings)


def test_a_mapping_can_contain_lists_and_none() -> None:
    consumer = Consumer("vitals", properties={"bootstrap.servers": ["a:1", "b:2"], "group.id": None})
    assert values(consumer, "addresses", "group_id") == [[("a", 1), ("b", 2)], None]


def test_a_token_function_in_a_mapping_stays_a_function() -> None:
    def token() -> str:
        return "secret"

    login = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauth.token": token,
    }
    consumer = Consumer("pulse", bootstrap_servers="kafka.example:9093", properties=login)
    assert consumer._settings.sasl_oauth_token is token
