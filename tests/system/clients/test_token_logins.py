"""Tests for authenticating clients with delegation tokens."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.client.blocking import Admin
from tests.support.oracle.apache_kafka import run_tool
from tests.support.secured import Secured, secured_node
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("openssl")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    with secured_node(tmp_path_factory.mktemp("secured"), "ottla") as running:
        yield running


@pytest.fixture(scope="module")
def token_properties(node: Secured, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Create a token for `ana`, and return the path of the properties for a login with it."""
    directory = tmp_path_factory.mktemp("token")
    with_password = write_properties(node, directory / "ana.properties", 'username="ana" password="secret"')
    created = run(node, "delegation-tokens", with_password, "--create", "--max-life-time-period", "-1")
    assert created.returncode == 0, created.stdout + created.stderr
    token_id, secret, *_ = created.stdout.splitlines()[-1].split()
    login = f'username="{token_id}" password="{secret}" tokenauth="true"'
    return write_properties(node, directory / "token.properties", login)


def write_properties(node: Secured, path: Path, login: str) -> str:
    path.write_text(
        "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"
        f"ssl.truststore.type=PEM\nssl.truststore.location={node.certificates.authority}\n"
        f"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required {login};\n"
    )
    return str(path)


def run(node: Secured, tool: str, properties: str, *options: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "ottla", tool, "--bootstrap-server", node.sasl]
    return subprocess.run(
        [*command, "--command-config", properties, *options], capture_output=True, text=True, timeout=60
    )


def test_tools_log_in_with_a_token(node: Secured, token_properties: str) -> None:
    topic = f"tokens-{uuid4()}"
    done = run(node, "topics", token_properties, "--create", "--topic", topic)
    assert done.stdout == f"Created topic {topic}.\n", done.stderr


@pytest.mark.needs("kafka")
def test_java_clients_log_in_with_a_token(node: Secured, token_properties: str) -> None:
    options = ("--bootstrap-server", node.sasl, "--command-config", token_properties, "--create")
    topic = f"tokens-{uuid4()}"
    done = run_tool("org.apache.kafka.tools.TopicCommand", *options, "--topic", topic)
    assert done.stdout == f"Created topic {topic}.\n", done.stderr


def test_a_token_cannot_create_another(node: Secured, token_properties: str) -> None:
    done = run(node, "delegation-tokens", token_properties, "--create", "--max-life-time-period", "-1")
    assert done.returncode == 1
    assert "Delegation Token requests are not allowed" in done.stderr + done.stdout


def test_the_admin_client_creates_renews_and_expires_a_token(node: Secured) -> None:
    with Admin(
        bootstrap_servers=node.sasl,
        security_protocol="SASL_SSL",
        sasl_mechanism="PLAIN",
        sasl_username="ana",
        sasl_password="secret",
        **node.trust,
    ) as admin:
        token = admin.create_delegation_token()
        assert repr(token.hmac) not in repr(token)
        wait_until(lambda: token in admin.describe_delegation_tokens())
        assert token.issue_ms < admin.renew_delegation_token(token.hmac, 600_000) < token.expiry_ms
        admin.expire_delegation_token(token.hmac)
        wait_until(lambda: token.id not in {each.id for each in admin.describe_delegation_tokens()})
