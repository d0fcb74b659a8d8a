"""Every command that talks to a registry sends the same credentials, and only those that the user chose."""

import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from ottla.cli.commands.schemas import command as schemas_command
from ottla.cli.main import run
from ottla.client.blocking import Admin, Producer
from ottla.web.users import Credentials
from tests.support.certificates import Certificates, create_certificates
from tests.support.guarded import guarded_broker
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.standard_input import standard_input

pytestmark = pytest.mark.integration

COMMANDS = [
    "tail beds --no-follow --values-only",
    "produce beds",
    "export exported",
    "apply schemas.yaml --yes",
    "schemas list",
    "schemas show beds-value",
    "schemas diff beds-value",
    "schemas register beds-value bed.avsc",
    "schemas config beds-value",
    "schemas check checked_beds",
]
SOME_COMMANDS = [*COMMANDS[:5], *(pytest.param(line, marks=pytest.mark.slow) for line in COMMANDS[5:])]
"""The subcommands of `schemas` share their client, so one is enough for the quick run of costly tests."""
FILES = {
    "bed.avsc": '"int"',
    "schemas.yaml": "schemas: {}\n",
    "checked_beds.py": "from ottla.client import Topic\n"
    "from ottla.client.schemas import JsonSchema, SchemaRegistry\n"
    "beds = Topic('beds', value=JsonSchema(SchemaRegistry('mock://beds'), int))\n",
}
INHERIT = "basic.auth.credentials.source=SASL_INHERIT\n"
INHERIT_TOKEN = "bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT\n"
OWN = Credentials("own", "key").authorization
PASSWORDS = {
    "no opt-in": ("", "", None),
    "inherited": (INHERIT, "", Credentials("root", "secret").authorization),
    "user info": (f"{INHERIT}basic.auth.user.info=own:key\n", "", OWN),
    "in the URL": (INHERIT, "own:key@", OWN),
    "static token": (f"{INHERIT}bearer.auth.token=fixed\n", "", "Bearer fixed"),
}
"""The registry's settings, the credentials in its URL, and the header that must arrive."""


class Registry(HTTPServer):
    """Records the `Authorization` header of each request, and responds with 401."""

    def __init__(self) -> None:
        self.logins = set[str | None]()
        logins = self.logins

        class Handler(BaseHTTPRequestHandler):
            def refuse(self) -> None:
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                logins.add(self.headers.get("Authorization"))
                self.send_error(401)

            do_GET = do_POST = do_PUT = refuse  # noqa: N815

            def log_message(self, *_: object) -> None:
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"


@contextmanager
def running_registry(certificates: Certificates | None = None) -> Iterator[Registry]:
    """With `certificates`, the registry uses TLS and requires a client certificate."""
    with Registry() as registry:
        if certificates:
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.authority)
            context.load_cert_chain(certificates.server)
            context.verify_mode = ssl.CERT_REQUIRED
            registry.socket = context.wrap_socket(registry.socket, server_side=True)
        thread = threading.Thread(target=registry.serve_forever, args=[0.01])
        thread.start()
        try:
            yield registry
        finally:
            registry.shutdown()
            thread.join()


@dataclass
class Brokers:
    """The client properties for a listener with passwords, and for one without authentication."""

    with_password: str
    without_login: str


@pytest.fixture(scope="module")
def brokers() -> Iterator[Brokers]:
    with guarded_broker() as (kafka, keys):
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.create_topic("beds", partitions=1)
        with Producer(bootstrap_servers=kafka.bootstrap) as producer:
            producer.send("beds", b"\0\0\0\0\1\2")  # has the schema id 1
        login = "".join(f"{key.removeprefix('kafka.')}={value}\n" for key, value in keys.items())
        yield Brokers(login, f"bootstrap.servers={kafka.bootstrap}\n")


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return create_certificates(tmp_path_factory.mktemp("certificates"))


Fail = Callable[[str, str], str]


@pytest.fixture
def fail(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Fail:
    """Runs a command with a client file, and returns its error."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    for name, text in FILES.items():
        Path(name).write_text(text)

    def run_failing(command: str, properties: str) -> str:
        Path("client").write_text(properties)
        with standard_input(b"1\n"):
            assert run([*command.split(), "--command-config=client"]) == 1
        return capsys.readouterr().err

    return run_failing


def test_every_schemas_subcommand_is_covered() -> None:
    assert {line.split()[1] for line in COMMANDS if line.startswith("schemas")} == set(
        schemas_command.commands
    )


@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("kind", PASSWORDS)
def test_only_the_chosen_credentials_are_sent(kind: str, command: str, brokers: Brokers, fail: Fail) -> None:
    settings, user_info, expected = PASSWORDS[kind]
    with running_registry() as registry:
        url = f"schema.registry.url=http://{user_info}{registry.address}\n"
        error = fail(command, brokers.with_password + settings + url)

    assert registry.logins == {expected}
    assert INHERIT.strip() in error
    assert INHERIT_TOKEN.strip() in error
    assert "own:key" not in error


def test_each_of_several_urls_gets_its_own_credentials(fail: Fail) -> None:
    with running_registry() as registry:
        urls = f"http://own:key@{registry.address},http://other:tiger@localhost:1"
        fail("schemas list", f"schema.registry.url={urls}\n")
    assert registry.logins == {OWN}


@pytest.mark.parametrize("password", ["/tiger", "12/tiger", "12?tiger", "#tiger", "tiger/12"])
def test_a_password_that_makes_its_url_invalid_is_not_printed(password: str, fail: Fail) -> None:
    error = fail("schemas list", f"schema.registry.url=http://localhost:{password}@registry\n")
    assert "tiger" not in error
    assert "percent-encode" in error


@pytest.mark.parametrize("command", SOME_COMMANDS)
@pytest.mark.parametrize("kind", ["no opt-in", "inherited", "own provider"])
def test_an_identity_provider_token_is_sent_only_after_opting_in(
    kind: str, command: str, brokers: Brokers, fail: Fail, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    token = IdentityProvider().new_token()
    (file := tmp_path / "token").write_text(token)
    monkeypatch.setenv("KAFKA_OPTS", allowing(file))
    login = f"sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={file.as_uri()}\n"
    settings = {
        "no opt-in": login,
        "inherited": login + INHERIT_TOKEN,
        "own provider": "bearer.auth.credentials.source=OAUTHBEARER\nbearer.auth.client.id=ward\n"
        f"bearer.auth.client.secret=tiger\nbearer.auth.issuer.endpoint.url={file.as_uri()}\n",
    }

    with running_registry() as registry:
        fail(command, f"{brokers.without_login}{settings[kind]}schema.registry.url={registry.address}\n")

    assert registry.logins == {None if kind == "no opt-in" else f"Bearer {token}"}


@pytest.mark.parametrize("command", SOME_COMMANDS)
def test_tls_uses_only_the_registry_settings(
    command: str, brokers: Brokers, fail: Fail, certificates: Certificates
) -> None:
    trust = f"ssl.truststore.location={certificates.authority}\n"
    key = f"ssl.keystore.location={certificates.client}\n"
    with running_registry(certificates) as registry:
        client = f"{brokers.without_login}schema.registry.url=https://{registry.address}\n"
        assert "schema.registry.ssl.truststore.location" in fail(command, client + trust + key)
        assert not registry.logins

        fail(command, f"{client}schema.registry.{trust}schema.registry.{key}")
        assert registry.logins == {None}


def test_the_error_for_a_missing_client_certificate_names_the_setting(
    fail: Fail, certificates: Certificates
) -> None:
    with running_registry(certificates) as registry:
        error = fail(
            f"schemas list --registry=https://{registry.address}",
            f"schema.registry.ssl.truststore.location={certificates.authority}\n",
        )
    assert "schema.registry.ssl.keystore.location" in error


@pytest.mark.parametrize("command", COMMANDS[:2] + COMMANDS[4:5])
def test_a_publicly_trusted_registry_works_alongside_brokers_with_a_private_ca(
    command: str, brokers: Brokers, fail: Fail, certificates: Certificates, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SSL_CERT_FILE", str(certificates.authority))
    assert run(["certificates", "private", "ana"]) == 0
    settings = (
        "ssl.truststore.location=private/authority.pem\n"
        f"schema.registry.ssl.keystore.location={certificates.client}\n"
    )
    with running_registry(certificates) as registry:
        fail(f"{command} --registry=https://{registry.address}", brokers.without_login + settings)
    assert registry.logins == {None}
