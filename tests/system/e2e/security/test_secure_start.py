"""Tests that `ottla start --secure` encrypts all connections and requires authentication."""

import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.cli.main import run
from tests.cli.kafka import our_tools
from tests.cli.kafka.transcript import Output
from tests.support.nodes.ottla_node import OttlaNode
from tests.system.differential.recorder import Connection, ConnectionClosed


class SecureNode(OttlaNode):
    """A node that is started with `--secure`."""

    def command(self) -> list[str]:
        return [*super().command(), "--secure"]

    def run(self, tool: str, *arguments: str) -> Output:
        """Run a tool with the configuration for clients that the node has written."""
        client_file = self.directory / "data/client.properties"
        server = ("--bootstrap-server", f"localhost:{self.port}", "--command-config", str(client_file))
        return our_tools.output_of([tool, *server, *arguments], [], {})


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecureNode]:
    running = SecureNode(tmp_path_factory.mktemp("secure"))
    try:
        running.start()
        yield running
    finally:
        running.kill()


def test_tools_log_in_with_the_client_configuration(node: SecureNode) -> None:
    assert node.run("kafka-topics", "--create", "--topic", "orders").out == "Created topic orders.\n"


def test_one_variable_is_enough_to_configure_ottla_commands(
    node: SecureNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("OTTLA_COMMAND_CONFIG", f"{node.directory}/data/client.properties")
    assert run(["topics", "create", "beds"]) == 0
    assert run(["tail", "beds", "--no-follow"]) == 0
    assert run(["export", str(tmp_path / "exported")]) == 0
    assert "ignores" not in capsys.readouterr().err


def test_unencrypted_clients_are_rejected(node: SecureNode) -> None:
    connection = Connection(node.port)
    connection.send_raw(bytes(100))  # begins with a frame of 0 bytes
    with pytest.raises(ConnectionClosed):
        connection.receive_frame()
    connection.close()


def test_only_the_owner_can_read_passwords_and_private_keys(node: SecureNode) -> None:
    files = ("client.properties", "node.pem", "authority.key")
    modes = [stat.S_IMODE((node.directory / "data" / file).stat().st_mode) for file in files]
    assert modes == [0o600] * 3


def test_the_password_is_the_same_after_a_restart(node: SecureNode) -> None:
    client_file = node.directory / "data/client.properties"
    before = client_file.read_text()
    node.stop()
    node.start()
    assert client_file.read_text() == before
    assert not node.run("kafka-topics", "--list").code


def test_status_names_the_command_that_grants_a_missing_permission(
    node: SecureNode, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    node.run("kafka-topics", "--create", "--topic", "closed")
    user = ("--entity-type", "users", "--entity-name", "alice")
    node.run("kafka-configs", "--alter", *user, "--add-config", "SCRAM-SHA-256=[password=secret]")
    module = "org.apache.kafka.common.security.scram.ScramLoginModule required"
    client_file = tmp_path / "alice.properties"
    client_file.write_text(
        f"security.protocol=SASL_SSL\nssl.truststore.location={node.directory}/data/authority.pem\n"
        f'sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={module} username="alice" password="secret";\n'
    )
    address = f"localhost:{node.port}"
    status = ["status", address, "--command-config", str(client_file)]
    assert run([*status, "topic", "closed"]) == 1
    error = capsys.readouterr().err
    assert "this client is not allowed to read or write topic closed" in error
    assert "acls allow User:alice read,write --topic closed" in error
    assert run([*status, "group", "reports"]) == 1
    assert "this client is not allowed to consume with group reports" in capsys.readouterr().err
    write = ("--add", "--allow-principal", "User:alice", "--producer", "--topic", "closed")
    assert not node.run("kafka-acls", *write).code
    assert run([*status, "topic", "closed"]) == 0
    assert "this client is allowed to write topic closed, but not to read it" in capsys.readouterr().out
    assert run(status) == 0
    assert "Not checked (missing permissions or data): the controllers" in capsys.readouterr().out
