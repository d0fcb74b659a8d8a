"""Tests that each client library authenticates to Ottla over TLS with every mechanism that it supports."""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from uuid import uuid4

import pytest

from tests.support.identity_provider import allowing
from tests.support.oracle.apache_kafka import run_tool
from tests.support.paths import ROOT
from tests.support.secured import SCRAM, Secured, secured_node

pytestmark = pytest.mark.needs("openssl")
HERE = Path(__file__).parent
MECHANISMS = ("PLAIN", *SCRAM, "OAUTHBEARER")
TOKEN_HANDLER = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"
MODULES = {
    "PLAIN": "plain.Plain",
    "SCRAM-SHA-256": "scram.Scram",
    "SCRAM-SHA-512": "scram.Scram",
    "OAUTHBEARER": "oauthbearer.OAuthBearer",
}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    with secured_node(tmp_path_factory.mktemp("secured"), "ottla") as running:
        yield running


def log_in(node: Secured, mechanism: str, program: Sequence[str], directory: Path) -> None:
    """Run a program that writes a record and reads it again."""
    secret = node.new_token() if mechanism == "OAUTHBEARER" else "secret"
    login = [node.sasl, str(node.certificates.authority), mechanism, "ana", secret, f"logins-{uuid4()}"]
    done = subprocess.run(
        [*program, *login],
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.stdout == "secret\n", done.stdout + done.stderr


@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.parametrize("library", ["aiokafka", "confluent_kafka", "kafka_python"])
def test_python_clients_log_in(node: Secured, library: str, mechanism: str) -> None:
    log_in(node, mechanism, [sys.executable, "-m", "tests.system.clients.python.login", library], ROOT)


@pytest.mark.needs("go")
@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.parametrize("client", ["franz", "sarama"])
def test_go_clients_log_in(node: Secured, client: str, mechanism: str) -> None:
    log_in(node, mechanism, ["go", "run", f"./login_{client}"], HERE / "go")


@pytest.mark.needs("node")
@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_kafkajs_logs_in(node: Secured, mechanism: str) -> None:
    log_in(node, mechanism, ["node", "login.js"], HERE / "node")


def write_properties(node: Secured, mechanism: str, directory: Path) -> str:
    """Write the properties of a Java client, and return the path of the file."""
    config, token = directory / "client.properties", directory / "token"
    token.write_text(node.new_token())
    module = f"org.apache.kafka.common.security.{MODULES[mechanism]}LoginModule"
    config.write_text(
        f"security.protocol=SASL_SSL\nsasl.mechanism={mechanism}\n"
        f"ssl.truststore.type=PEM\nssl.truststore.location={node.certificates.authority}\n"
        f"sasl.oauthbearer.token.endpoint.url={token.as_uri()}\n"
        f'sasl.jaas.config={module} required username="ana" password="secret";\n'
        + (f"sasl.login.callback.handler.class={TOKEN_HANDLER}\n" if mechanism == "OAUTHBEARER" else "")
    )
    return str(config)


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_tools_log_in(node: Secured, mechanism: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KAFKA_OPTS", allowing(tmp_path / "token"))
    config, topic = write_properties(node, mechanism, tmp_path), f"logins-{uuid4()}"
    command = [sys.executable, "-m", "ottla", "topics", "--bootstrap-server", node.sasl]
    done = subprocess.run(
        [*command, "--command-config", config, "--create", "--topic", topic],
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.stdout == f"Created topic {topic}.\n", done.stdout + done.stderr


@pytest.mark.needs("kafka")
@pytest.mark.parametrize(
    "mechanism",
    [pytest.param(each, marks=() if each == "SCRAM-SHA-256" else pytest.mark.slow) for each in MECHANISMS],
)
def test_java_clients_log_in(
    node: Secured, mechanism: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    token_url = (tmp_path / "token").as_uri()
    monkeypatch.setenv("JDK_JAVA_OPTIONS", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={token_url}")
    config, topic = write_properties(node, mechanism, tmp_path), f"logins-{uuid4()}"
    options = ("--bootstrap-server", node.sasl, "--command-config", config, "--topic", topic)
    written = run_tool("org.apache.kafka.tools.ConsoleProducer", *options, stdin="secret\n")
    assert written.returncode == 0, written.stderr
    reading = (*options, "--from-beginning", "--max-messages", "1", "--timeout-ms", "30000")
    assert run_tool("org.apache.kafka.tools.consumer.ConsoleConsumer", *reading).stdout == "secret\n"
