"""Tests for loading login modules from the JAAS file named in KAFKA_OPTS."""

from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.net.jaas_file import client_login_module, with_jaas_file
from ottla.net.sasl.jaas import parse_jaas

FILE = """
KafkaServer {
  org.apache.kafka.common.security.plain.PlainLoginModule required user_ana="a\\"b";
  org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret";
};
internal.KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_node="x"; };
KafkaClient { org.apache.kafka.common.security.plain.PlainLoginModule required username="client"; };
"""


def properties(tmp_path: Path, text: str = FILE, **given: str) -> dict[str, str]:
    file = tmp_path / "jaas.conf"
    file.write_text(text)
    return with_jaas_file(given, {"KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={file}"})


def test_each_module_is_mapped_to_its_sasl_mechanisms(tmp_path: Path) -> None:
    found = properties(tmp_path)
    assert set(found) == {
        "plain.sasl.jaas.config",
        "scram-sha-256.sasl.jaas.config",
        "scram-sha-512.sasl.jaas.config",
        "listener.name.internal.plain.sasl.jaas.config",
    }
    assert parse_jaas(found["plain.sasl.jaas.config"]).options == {"user_ana": 'a"b'}


def test_properties_take_precedence_over_the_file(tmp_path: Path) -> None:
    given = {"plain.sasl.jaas.config": "Module required;"}
    assert properties(tmp_path, **given)["plain.sasl.jaas.config"] == "Module required;"


def test_nothing_is_added_if_kafka_opts_names_no_jaas_file() -> None:
    assert with_jaas_file({"a": "b"}, {"KAFKA_OPTS": "-Xmx1g"}) == {"a": "b"}


@pytest.mark.parametrize("text", ["KafkaServer", "KafkaServer {", "KafkaServer { Module required;"])
def test_an_incomplete_file_is_rejected(tmp_path: Path, text: str) -> None:
    with pytest.raises(ConfigException, match="The section KafkaServer of the JAAS file does not"):
        properties(tmp_path, text)


def test_a_missing_file_is_rejected() -> None:
    with pytest.raises(ConfigException, match="Can't read the JAAS file /missing in KAFKA_OPTS"):
        with_jaas_file({}, {"KAFKA_OPTS": "-Djava.security.auth.login.config=/missing"})


def test_tools_use_the_client_login_module(tmp_path: Path) -> None:
    file = tmp_path / "jaas.conf"
    file.write_text(FILE)
    module = client_login_module({"KAFKA_OPTS": f"-Djava.security.auth.login.config={file}"})
    assert module is not None
    assert parse_jaas(module).options == {"username": "client"}
