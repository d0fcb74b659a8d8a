"""Start the real process behind each kind of port. TLS ports require client certificates."""

import json
import subprocess
import sys
from contextlib import ExitStack, suppress
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from tests.support.certificates import create_certificates
from tests.support.nodes.served import Served
from tests.support.nodes.start_command import STARTED, environment, properties
from tests.support.oracle.apache_kafka import CLUSTER_ID
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_for_output
from tests.system.connect.worker_process import WorkerProcess

_LISTENERS = {
    "BROKER": "PLAINTEXT",
    "BROKER_TLS": "SSL",
    "LOGIN": "SASL_PLAINTEXT",
    "LOGIN_TLS": "SASL_SSL",
    "CONTROLLER": "PLAINTEXT",
    "CONTROLLER_TLS": "SSL",
}


class Endpoint(NamedTuple):
    port: int
    pid: int


class Deployment:
    """One node, and the services that tests start beside it. They all end with `stack`."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self._directory = directory
        self._stack = stack
        (directory / "partner").mkdir()
        self.own = create_certificates(directory)
        self.partner = create_certificates(directory / "partner")
        self._trust_store = directory / "trusted.pem"
        self.trust(self.own.authority, self.partner.authority)
        self._tls = {
            "ssl.keystore.location": str(self.own.server),
            "ssl.truststore.location": str(self._trust_store),
            "ssl.client.auth": "required",
        }
        process, self._ports = self._start_node("cluster")
        self._bootstrap = f"127.0.0.1:{self._ports['BROKER']}"
        Served(self._ports["BROKER"], process).create("beds")

    def trust(self, *authorities: Path) -> None:
        """Replace the trust store of all ports."""
        new = self._trust_store.with_suffix(".new")
        new.write_text("".join(map(Path.read_text, authorities)))
        new.replace(self._trust_store)

    def logs(self) -> str:
        return "".join(path.read_text() for path in self._directory.glob("*.out"))

    def node(self, has_tls: bool, *, listener: str) -> Endpoint:
        """Start a node for this port alone, so that attacks on its other ports don't add to its memory."""
        name = listener + "_TLS" * has_tls
        process, ports = self._start_node(name)
        return Endpoint(ports[name], process.pid)

    def service(self, has_tls: bool, *, command: str) -> Endpoint:
        [port] = free_ports(1)
        settings = {"listeners": _url(port, has_tls), **(self._tls if has_tls else {})}
        overrides = [f"--override={key}={value}" for key, value in settings.items()]
        process = self._start("-m", "ottla", command, "--bootstrap-server", self._bootstrap, *overrides)
        return Endpoint(port, process.pid)

    def worker(self, has_tls: bool, *, key: str) -> Endpoint:
        [port] = free_ports(1)
        tls = {f"{key}.https.{name}": value for name, value in self._tls.items() if has_tls}
        worker = self._new_worker(str(port), {key: _url(port, has_tls), **tls})
        return Endpoint(port, worker.launch().process.pid)

    def connector(self, has_tls: bool, *, name: str, **settings: object) -> Endpoint:
        [port] = free_ports(1)
        worker = self._worker_of_connectors
        settings |= {"topic": f"received-{port}", "host": "127.0.0.1", "port": port}
        worker.put(str(port), f"ottla.connect.{name}", **settings, **(self._tls if has_tls else {}))
        return Endpoint(port, worker.expect(lambda: _owner_of(port, worker.descendants())))

    def application(self, has_tls: bool, *, kind: str) -> Endpoint:
        [port] = free_ports(1)
        settings = {
            "bootstrap_servers": f"127.0.0.1:{self._ports['BROKER' + '_TLS' * has_tls]}",
            "security_protocol": "SSL" if has_tls else "PLAINTEXT",
            "application_server": f"127.0.0.1:{port}",
        }
        if has_tls:
            settings["ssl_keystore_location"] = str(self.own.server)
            settings["ssl_truststore_location"] = str(self._trust_store)
        program = str(Path(__file__).with_name("applications.py"))
        return Endpoint(port, self._start(program, kind, json.dumps(settings)).pid)

    def standby(self, _has_tls: bool) -> Endpoint:
        [port] = free_ports(1)
        self._run("backup", "key", "backup.key")
        backup = ("copies", "--key-file=backup.key")
        self._run("backup", "run", *backup, "--bootstrap-server", self._bootstrap)
        options = ("--dir=standby", f"--metrics=127.0.0.1:{port}")
        return Endpoint(port, self._start("-m", "ottla", "standby", "run", *backup, *options).pid)

    @cached_property
    def _worker_of_connectors(self) -> WorkerProcess:
        json_values = {
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
        }
        return self._new_worker("connectors", json_values).start()

    def _new_worker(self, name: str, settings: dict[str, str]) -> WorkerProcess:
        offsets = {"offset.storage.file.filename": f"{name}.offsets"}
        return self._stack.enter_context(WorkerProcess(self._directory, self._bootstrap, offsets | settings))

    def _start_node(self, title: str) -> tuple["subprocess.Popen[bytes]", dict[str, int]]:
        ports = dict(zip([*_LISTENERS, "METRICS"], free_ports(len(_LISTENERS) + 1), strict=True))
        addresses = {name: f"127.0.0.1:{port}" for name, port in ports.items()}
        (self._directory / title).mkdir()
        file = properties(self._directory / title)
        login = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ana="secret";'
        settings = self._tls | {
            "listeners": ",".join(f"{name}://{addresses[name]}" for name in _LISTENERS),
            "listener.security.protocol.map": ",".join(map(":".join, _LISTENERS.items())),
            "inter.broker.listener.name": "BROKER",
            "controller.listener.names": "CONTROLLER,CONTROLLER_TLS",
            "controller.quorum.bootstrap.servers": addresses["CONTROLLER"],
            "ottla.metrics.listener": addresses["METRICS"],
            # The clients' certificate has no permission. Only `max.connections` limits authorized clients.
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:CN=server",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.login.plain.sasl.jaas.config": login,
            "listener.name.login_tls.plain.sasl.jaas.config": login,
            "listener.name.login_tls.ssl.client.auth": "required",
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
        }
        file.write_text(file.read_text() + "".join(f"{key}={value}\n" for key, value in settings.items()))
        self._run("storage", "format", "--config", str(file), "--standalone", "--cluster-id", CLUSTER_ID)
        output = self._directory / "processes.out"
        earlier_bytes = output.stat().st_size
        process = self._start("-m", "ottla", "server-start", str(file))
        wait_for_output(process, output, STARTED, start=earlier_bytes)
        return process, ports

    def _run(self, *arguments: str) -> None:
        assert self._start("-m", "ottla", *arguments).wait() == 0, self.logs()

    def _start(self, *arguments: str) -> "subprocess.Popen[bytes]":
        command = [sys.executable, *arguments]
        with (self._directory / "processes.out").open("ab") as output:
            process = subprocess.Popen(
                command, stdout=output, stderr=output, cwd=self._directory, env=environment()
            )
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process


def _url(port: int, has_tls: bool) -> str:
    return f"{'https' if has_tls else 'http'}://127.0.0.1:{port}"


def _owner_of(port: int, pids: list[int]) -> int | None:
    """Return the process that listens at a port."""
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
    for pid in pids:
        with suppress(OSError):  # the process has ended, or has closed a file
            if any(str(path.readlink()) in sockets for path in Path(f"/proc/{pid}/fd").iterdir()):
                return pid
    return None
