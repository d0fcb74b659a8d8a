"""Run the services of compose files as processes on this machine, with the same variables and volumes.

Each port of a container becomes a free port of 127.0.0.1. The installed PostgreSQL and Mosquitto take the
place of their images. No image is built, and no service is restarted unless a test does it.
"""

import getpass
import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import Database, postgres_server, programs
from tests.support.waiting import wait_until
from tests.system.e2e.containers.compose_files import read_services

_ADDRESS = re.compile(r"(?P<host>[a-z0-9.-]*):(?P<port>\d+)")
_PORTS_MAX = 40
_START_S = 300


class ComposedCluster:
    """A cluster whose services are processes with free ports and whose volumes are directories."""

    def __init__(self, directory: Path, files: Sequence[Path]) -> None:
        """Later files override earlier ones, as with `docker-compose -f`."""
        self.directory, self.services, self._project = directory, read_services(files), files[0].parent
        self.services.pop("ready", None)  # `up` waits for the nodes by itself
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self._databases = ExitStack()
        self._ports = defaultdict[tuple[str, int], int](list(free_ports(_PORTS_MAX)).pop)
        self._published = {
            int(mapping.split(":")[-2]): (name, int(mapping.split(":")[-1]))
            for name, service in self.services.items()
            for mapping in service["ports"]
        }

    def address(self, host: str, port: int) -> str:
        """Return the local address of `host:port` in the compose file."""
        assert host == "localhost" or host in self.services, f"No service has the name {host}"
        return f"127.0.0.1:{self._ports[self._published[port] if host == 'localhost' else (host, port)]}"

    def up(self) -> None:
        """Start each service when its `depends_on` allows it, and wait until each node has started."""
        waiting = list(self.services)
        for name in [name for name in waiting if self._image(name) == "postgres"]:
            self._start_postgres(name)  # first, because it chooses its port
            waiting.remove(name)

        def start_next() -> list[str]:
            states: dict[tuple[str, str], bool] = {}
            for name in list(waiting):
                needs = self._dependencies(name)
                for need in needs - states.keys():
                    states[need] = need[0] not in waiting and self._has_reached(*need)
                if all(states[need] for need in needs):
                    self.start(name)
                    waiting.remove(name)
            return waiting

        wait_until(start_next, equals=[], timeout_s=_START_S, interval_s=0.5, details=self.last_lines)
        nodes = [name for name in self.services if self._is_node(name)]
        wait_until(lambda: all("Kafka Server started" in self.log(name) for name in nodes))

    def start(self, name: str) -> None:
        folder = self.directory / name
        (folder / "config").mkdir(parents=True, exist_ok=True)
        self._copy_mounted_files(name)
        with (folder / "log").open("ab") as log:
            self.processes[name] = subprocess.Popen(
                self._command(name), stdout=log, stderr=log, cwd=folder, env=self._environment(name)
            )

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def remove(self, name: str) -> None:
        """Delete a container with all data that is not on a volume."""
        self.kill(name)
        shutil.rmtree(self.directory / name)

    def down(self) -> None:
        for name in list(self.processes):
            self.remove(name)

    def close(self) -> None:
        """Kill all services, and keep their logs."""
        with self._databases:
            for name in list(self.processes):
                self.kill(name)

    def log(self, name: str) -> str:
        return (self.directory / name / "log").read_text()

    def last_lines(self) -> str:
        return "\n".join(f"== {name}\n{self.log(name)[-500:]}" for name in self.processes)

    def _image(self, name: str) -> str:
        return str(self.services[name].get("image", "")).partition(":")[0]

    def _is_node(self, name: str) -> bool:
        return self.services[name].get("build") == "." and "command" not in self.services[name]

    def _dependencies(self, name: str) -> set[tuple[str, str]]:
        needs = self.services[name].get("depends_on", [])
        if isinstance(needs, list):
            return {(each, "service_started") for each in needs}
        return {(each, needs[each]["condition"]) for each in needs}

    def _has_reached(self, name: str, condition: str) -> bool:
        process = self.processes.get(name)
        assert not (process and process.poll()), f"{name} has failed:\n{self.log(name)}"
        if condition == "service_completed_successfully":
            return self.processes[name].poll() == 0
        if condition == "service_healthy" and self._is_node(name):
            return "Kafka Server started" in self.log(name)
        if condition == "service_healthy":
            _, *words = self.services[name]["healthcheck"]["test"]
            command = [self._localized(name, word) for word in words]
            return subprocess.run(command, env=self._environment(name), capture_output=True).returncode == 0
        return True

    def _command(self, name: str) -> list[str]:
        folder = self.directory / name
        if self._is_node(name):
            files = [f"--config={folder}/config/server.properties", f"--mounted={folder}/none"]
            return [sys.executable, "-m", "ottla", "container", *files]
        if self._image(name) == "eclipse-mosquitto":
            return [shutil.which("mosquitto") or "/usr/sbin/mosquitto", "-c", self._mosquitto_conf(name)]
        words = [self._localized(name, word) for word in self.services[name]["command"]]
        return [sys.executable, "-m", *words] if words[0] == "ottla" else words

    def _environment(self, name: str) -> dict[str, str]:
        given = self.services[name]["environment"]
        variables = {key: self._localized(name, value) for key, value in given.items()}
        for prefix in [key.removesuffix("_PORT") for key in given if key.endswith("_PORT")]:
            address = self._localized(name, f"{given[f'{prefix}_HOST']}:{given[f'{prefix}_PORT']}")
            variables[f"{prefix}_HOST"], variables[f"{prefix}_PORT"] = address.split(":")
        if self._image(name) == "postgres":
            variables["PGPORT"] = str(self._ports[name, 5432])
        commands = [ROOT / "bin", Path(sys.executable).parent, os.environ["PATH"], programs() or ROOT / "bin"]
        return {
            **os.environ,
            "PATH": os.pathsep.join(map(str, commands)),
            "PYTHONPATH": os.pathsep.join(map(str, (ROOT / "src", self._project))),
            "PYTHONUNBUFFERED": "1",
            "HOSTNAME": name,
            "no_proxy": "127.0.0.1",
            **variables,
        }

    def _localized(self, name: str, value: object) -> str:
        """Replace the addresses and the paths of volumes in a text."""

        def address(found: re.Match[str]) -> str:
            host, port = found["host"], int(found["port"])
            is_own = host in ("", "0.0.0.0") or (host == "localhost" and port not in self._published)
            return self.address(name if is_own else host, port)

        text = _ADDRESS.sub(address, str(value).replace("$$", "$"))
        for _, target, path in self._volumes(name):
            text = text.replace(target, str(path))
        return text

    def _volumes(self, name: str) -> Iterator[tuple[str, str, Path]]:
        """Yield the source and the target of each volume, and its place on this machine."""
        for source, target, *_ in (each.split(":") for each in self.services[name]["volumes"]):
            is_named = not source.startswith("/")
            yield source, target, self.directory / (f"volumes/{source}" if is_named else name + target)

    def _copy_mounted_files(self, name: str) -> None:
        for source, _, path in self._volumes(name):
            path.parent.mkdir(parents=True, exist_ok=True)
            if not source.startswith("/"):
                path.mkdir(exist_ok=True)
            elif Path(source).is_dir():
                shutil.copytree(source, path, dirs_exist_ok=True)
            else:
                shutil.copy(source, path)

    def _mosquitto_conf(self, name: str) -> str:
        path = Path(self._localized(name, "/mosquitto/config/mosquitto.conf"))
        listener = f"listener {self._ports[name, 1883]} 127.0.0.1"
        text = self._localized(name, path.read_text()).replace("listener 1883", listener)
        path.write_text(f"user {getpass.getuser()}\n{text}")
        return str(path)

    def _start_postgres(self, name: str) -> None:
        """Create the user and its database, as the image does."""
        service: Any = self.services[name]
        settings = [word.removeprefix("--") for word in service["command"][1:]]
        server = self._databases.enter_context(postgres_server(settings))
        user, password = (service["environment"][f"POSTGRES_{key}"] for key in ("USER", "PASSWORD"))
        Database(server.port, "postgres").execute(f"create user {user} superuser password '{password}'")
        Database(server.port, "postgres").execute(f"create database {user} owner {user}")
        self._ports[name, 5432] = server.port


@contextmanager
def composed(directory: Path, *files: str, first: str = "compose.yaml") -> Iterator[ComposedCluster]:
    """Start all services, like `docker compose up`, and kill them at the end."""
    cluster = ComposedCluster(directory, [ROOT / each for each in (first, *files)])
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.close()
