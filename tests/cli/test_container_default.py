"""Tests that commands in a broker container default to the inter-broker listener."""

from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.cli.targets.addresses import resolve_target

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def container(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OTTLA_CONTAINER", "test")
    monkeypatch.setattr("ottla.cli.targets.container_node._CONFIG", tmp_path / "server.properties")


def configure(protocol: str = "PLAINTEXT") -> None:
    variables = [
        "KAFKA_NODE_ID=4",
        "KAFKA_PROCESS_ROLES=broker",
        "KAFKA_CONTROLLER_QUORUM_VOTERS=1@controller:9093",
        "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
        "KAFKA_LISTENERS=HOST://:9092,INNER://:19092",
        "KAFKA_ADVERTISED_LISTENERS=HOST://localhost:29092,INNER://broker-1:19092",
        "KAFKA_INTER_BROKER_LISTENER_NAME=INNER",
        f"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,HOST:PLAINTEXT,INNER:{protocol}",
    ]
    assert run(["container", "--only-configure", *variables]) == 0


@pytest.mark.parametrize(
    ("protocol", "port"), [("PLAINTEXT", 19092), ("SASL_PLAINTEXT", 9092), ("SSL", 9092)]
)
def test_the_inter_broker_listener_is_the_default_if_it_is_plaintext(protocol: str, port: int) -> None:
    configure(protocol)
    assert resolve_target({}).bootstrap == f"localhost:{port}"


def test_an_explicit_address_takes_precedence() -> None:
    configure()
    assert resolve_target({"bootstrap_server": "localhost:9092"}).bootstrap == "localhost:9092"


def test_a_tls_client_still_defaults_to_localhost(tmp_path: Path) -> None:
    configure()
    (tmp_path / "client").write_text("security.protocol=SSL")
    assert resolve_target({"command_config": str(tmp_path / "client")}).bootstrap == "localhost:9092"


def test_a_container_without_a_node_keeps_the_usual_default() -> None:
    assert resolve_target({}).bootstrap == "localhost:9092"


def test_a_properties_file_outside_a_container_changes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    configure()
    monkeypatch.delenv("OTTLA_CONTAINER")
    assert resolve_target({}).bootstrap == "localhost:9092"
