"""Run the services of compose files as processes on this machine, with the same variables and volumes."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

_ADDRESS = re.compile(r"(?P<host>[a-z0-9-]*):(?P<port>\d+)")


@dataclass
class ComposedCluster:
    """A cluster whose services are processes with free ports and whose volumes are directories."""

    directory: Path
    files: Sequence[str] = ("compose.yaml",)
    """Later files override earlier ones, as with `docker-compose -f`."""
    services: dict[str, Any] = field(init=False)
    processes: "dict[str, subprocess.Popen[bytes]]" = field(default_factory=dict, init=False)

    def __post_init__(self) -> None:
        self.services = {}
        for file in self.files:
            for name, service in yaml.safe_load((ROOT / file).read_text())["services"].items():
                merged = self.services.setdefault(name, {"environment": {}})
                environment = merged["environment"] | service.get("environment", {})
                self.services[name] = {**merged, **service, "environment": environment}
        published = {
            (name, mapping.split(":")[-1]): mapping.split(":")[-2]
            for name, service in self.services.items()
            for mapping in service.get("ports", ())
        }
        listeners = {
            *published,
            *((name, port) for name, service in self.services.items() for port in _ports(service)),
        }
        self._ports = dict(zip(listeners, free_ports(len(listeners)), strict=True))
        self._ports |= {("localhost", port): self._ports[internal] for internal, port in published.items()}

    def address(self, host: str, port: int) -> str:
        """Return the local address of `host:port` in the compose file."""
        return f"127.0.0.1:{self._ports[host, str(port)]}"

    def up(self) -> None:
        """Start all services and wait until each node has started. Commands without ports run first."""
        nodes = [name for name, service in self.services.items() if "command" not in service]
        servers = [name for name in self.services.keys() - nodes if "ports" in self.services[name]]
        for name in self.services.keys() - {*nodes, *servers}:
            self._run_command(name)
        for name in (*nodes, *servers):
            self.start(name)
        wait_until(lambda: all("Kafka Server started" in self.log(name) for name in nodes))

    def _run_command(self, name: str) -> None:
        command = [
            self._on_this_machine(name, part.replace("$$", "$")) for part in self.services[name]["command"]
        ]
        path = os.pathsep.join([str(ROOT / "bin"), os.environ["PATH"]])
        subprocess.run(command, check=True, capture_output=True, env={**os.environ, "PATH": path})

    def _on_this_machine(self, name: str, text: str) -> str:
        """Replace the paths of volumes in a text."""
        for volume in self.services[name].get("volumes", ()):
            source, target = volume.split(":")
            directory = self.directory / "volumes" / source
            directory.mkdir(parents=True, exist_ok=True)
            text = text.replace(target, str(directory))
        return text

    def start(self, name: str) -> None:
        folder = self.directory / name
        (folder / "config").mkdir(parents=True, exist_ok=True)

        def localized(value: object) -> str:
            text = self._on_this_machine(name, str(value).replace("$$", "$"))
            return _ADDRESS.sub(lambda found: self.address(found["host"] or name, int(found["port"])), text)

        if "command" in self.services[name]:
            words = list(map(localized, self.services[name]["command"]))
        else:
            files = {"config": folder / "config/server.properties", "mounted": folder / "none"}
            words = ["ottla", "container", *(f"--{option}={path}" for option, path in files.items())]
            words += [
                f"{key}={localized(value)}" for key, value in self.services[name]["environment"].items()
            ]
        with (folder / "log").open("ab") as log:
            self.processes[name] = subprocess.Popen(
                [sys.executable, "-m", *words],
                stdout=log,
                stderr=log,
                env={**os.environ, "PYTHONPATH": str(ROOT / "src"), "KAFKA_LOG_DIRS": str(folder / "data")},
            )

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def down(self) -> None:
        """Delete the containers with all data that is not on a volume."""
        for name in list(self.processes):
            self.kill(name)
            shutil.rmtree(self.directory / name)

    def log(self, name: str) -> str:
        return (self.directory / name / "log").read_text()


def _ports(service: Any) -> list[str]:
    listeners = [
        service["environment"].get(f"KAFKA_{key}", "") for key in ("LISTENERS", "OTTLA_METRICS_LISTENER")
    ]
    return [found["port"] for found in _ADDRESS.finditer(",".join(listeners))]


@contextmanager
def composed(directory: Path, *files: str) -> Iterator[ComposedCluster]:
    """Start all services, like `docker compose up`, and kill them at the end."""
    cluster = ComposedCluster(directory, ("compose.yaml", *files))
    try:
        cluster.up()
        yield cluster
    finally:
        for name in list(cluster.processes):
            cluster.kill(name)
