"""Listens on every default HTTP port, and runs the commands and the console with each kind of login.

`test_default_ports.py` runs this program in a network namespace. It writes the requests that arrived to
`requests.json`, as a list of `[login, command, port, Authorization header]`, and each command's standard
error to `errors/LOGIN/COMMAND`.
"""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stderr, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import NamedTuple

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin, Producer
from tests.cli.every_command.test_addresses import COMMANDS, FILES, OPTIONS, words_of
from tests.support.console import Visitor
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.waiting import wait_for_output, wait_until

HTTP_PORTS = (8081, 8083, 9021, 9404)
HTTP_COMMANDS = [name for name in COMMANDS if {"--registry", "--connect"} & set(OPTIONS[name])]
INHERIT = {"basic.auth.credentials.source": "SASL_INHERIT"}
PASSWORD = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "ana", "sasl.password": "secret"}
SASL = {"security.protocol": "SASL_PLAINTEXT"}
_arrivals = SimpleQueue[tuple[int, str | None]]()
_requests: list[tuple[str, str, int, str | None]] = []


class _Eavesdropper(BaseHTTPRequestHandler):
    def record(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        _arrivals.put((self.connection.getsockname()[1], self.headers.get("Authorization")))
        self.send_error(401)

    do_GET = do_POST = do_PUT = do_DELETE = record  # noqa: N815

    def log_message(self, *_: object) -> None:
        pass


class Login(NamedTuple):
    """One way to pass credentials to a command."""

    name: str
    properties: Mapping[str, str] = {}
    variables: Mapping[str, str] = {}
    options: Sequence[str] = ()


def collect(login: str, command: str) -> None:
    with suppress(Empty):
        while True:
            _requests.append((login, command, *_arrivals.get_nowait()))


def write_properties(path: str, properties: Mapping[str, str], prefix: str = "") -> str:
    Path(path).write_text("".join(f"{prefix}{key}={value}\n" for key, value in properties.items()))
    return path


@contextmanager
def running(*words: str) -> Iterator[None]:
    with (log := Path(f"{words[0]}.log")).open("wb") as output:
        process = subprocess.Popen([sys.executable, "-m", "ottla", *words], stdout=output, stderr=output)
    try:
        wait_for_output(process, log, "is ready")
        yield
    finally:
        process.kill()
        process.wait()


def run_commands(login: Login) -> None:
    config = [f"--command-config={write_properties('login', login.properties)}"] if login.properties else []
    with pytest.MonkeyPatch.context() as patch:
        for name, value in login.variables.items():
            patch.setenv(name, value)
        for command in HTTP_COMMANDS:
            words = [f"export-{login.name}" if word == "cluster" else word for word in words_of(command)]
            (errors := Path("errors", login.name)).mkdir(parents=True, exist_ok=True)
            with (errors / command).open("w") as file, redirect_stderr(file):
                run([*words, *config, *login.options])
            collect(login.name, command)


def visit_console(login: str, *arguments: str, headers: Mapping[str, str] | None = None) -> None:
    with running("console", "--port=19021", *arguments):
        visitor = Visitor("http://localhost:19021")
        if visitor.get("/topics", headers).status != 200:
            visitor.post("/login", name="ana", password="secret")
        assert visitor.get("/topics", headers).status == 200
        for page in ("/", "/map", "/connectors", "/schemas", "/topics/notes"):
            visitor.get(page, headers)
    collect(login, "console")


@contextmanager
def node(directory: str, *options: str) -> Iterator[None]:
    closed = [f"--{service}-port=none" for service in ("console", "registry", "metrics")]
    with running("start", directory, *closed, *options):
        yield


def add_record(properties: Mapping[str, str] | str) -> None:
    with Producer(properties=properties) as producer:
        producer.send("notes", b"\0\0\0\0\1\2")  # has a schema id, so that readers ask a registry


def with_open_broker() -> None:
    with node("open"):
        add_record({})
        with Admin() as admin:
            admin.set_password("ana", "secret")
            wait_until(admin.describe_users)

        run_commands(Login("none"))
        visit_console("none")
        run_commands(Login("inherited", PASSWORD | INHERIT))
        run_commands(Login("registry password", {"basic.auth.user.info": "own:key"}))
        run_commands(Login("registry token", {"schema.registry.bearer.auth.token": "fixed"}))
        run_commands(Login("user", variables={"OTTLA_PASSWORD": "secret"}, options=["--user=ana"]))
        visit_console("own password", "--override=connect.basic.auth.user.info=own:key")


def with_sasl_broker() -> None:
    provider = IdentityProvider()
    keys = Path("keys.json").resolve()
    (token := Path("token").resolve()).write_text(provider.new_token())
    os.environ["KAFKA_OPTS"] = f"{allowing(keys)},{token.as_uri()}"
    plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ana="secret";'
    settings = provider.properties(keys) | {
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512,OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": plain.replace(
            "required", 'required username="ana" password="secret"'
        ),
    }
    login = SASL | PASSWORD | INHERIT
    variables = {f"KAFKA_{key.upper().replace('.', '_')}": value for key, value in (SASL | PASSWORD).items()}
    variables["KAFKA_BOOTSTRAP_SERVERS"] = "localhost:9092"
    with_token = SASL | {
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url": token.as_uri(),
        "bearer.auth.credentials.source": "SASL_OAUTHBEARER_INHERIT",
    }

    with node("open", *(f"--override={key}={value}" for key, value in settings.items())):
        run_commands(Login("SCRAM", login))
        run_commands(Login("PLAIN", login | {"sasl.mechanism": "PLAIN"}))
        run_commands(Login("token", with_token))
        run_commands(Login("variables", variables=variables))

        visit_console("SCRAM", f"--command-config={write_properties('login', login)}")
        visit_console("own file", write_properties("console", SASL | PASSWORD, "kafka."))
        visit_console(
            "single sign-on",
            *(f"--override=kafka.{key}={value}" for key, value in (SASL | PASSWORD).items()),
            "--override=sso.token.header=Token",
            headers={"Token": token.read_text()},
        )


def with_secure_start() -> None:
    file = "secure/client.properties"
    with node("secure", "--secure"):
        add_record(file)
        run_commands(Login("start --secure", variables={"OTTLA_COMMAND_CONFIG": file}))

        with Path(file).open("a") as lines:
            lines.write("connect.url=http://localhost:8083\nschema.registry.url=http://localhost:8081\n")
            lines.write("basic.auth.credentials.source=SASL_INHERIT\n")
        run_commands(Login("named", variables={"OTTLA_COMMAND_CONFIG": file}))


def main() -> None:
    for port in HTTP_PORTS:
        server = ThreadingHTTPServer(("127.0.0.1", port), _Eavesdropper)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    for name, text in FILES.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)

    with_open_broker()
    with_sasl_broker()
    with_secure_start()
    Path("requests.json").write_text(json.dumps(_requests))


if __name__ == "__main__":
    main()
