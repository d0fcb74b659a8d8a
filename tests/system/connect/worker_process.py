"""Run a Connect worker, either ours or Apache Kafka's, in a separate process."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Self
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from tests.support.oracle.apache_kafka import PREVIOUS, java
from tests.support.oracle.ports import free_ports
from tests.support.paths import sources
from tests.support.waiting import Value, wait_until

STRINGS = "org.apache.kafka.connect.storage.StringConverter"


def distributed(group: str, replicas: int = 1) -> dict[str, str]:
    """Return the keys of the workers of one group."""
    keys = {"group.id": group, "offset.storage.partitions": "2", "status.storage.partitions": "1"}
    for kind in ("config", "offset", "status"):
        keys[f"{kind}.storage.topic"] = f"{group}-{kind}"
        keys[f"{kind}.storage.replication.factor"] = str(replicas)
    return keys


class WorkerProcess:
    """Distributed if its properties have a `group.id`. The end of a `with` block kills it."""

    def __init__(
        self, directory: Path, bootstrap: str, properties: Mapping[str, str], *, is_java: bool = False
    ) -> None:
        (port,) = free_ports(1)
        self.id, self.url = f"127.0.0.1:{port}", f"http://127.0.0.1:{port}"
        self.directory, self.bootstrap, self.is_java = directory, bootstrap, is_java
        self._file, self._output = directory / f"worker-{port}.properties", directory / f"worker-{port}.out"
        self._mode = "distributed" if "group.id" in properties else "standalone"
        keys = {
            "bootstrap.servers": bootstrap,
            "listeners": self.url,
            "key.converter": STRINGS,
            "value.converter": STRINGS,
            "offset.flush.interval.ms": "200",
            "allowed.paths": str(directory),
            **(
                {"plugin.discovery": "service_load"}
                if is_java
                else {"plugin.path": str(Path(__file__).parent / "plugins")}
            ),
            **properties,
        }
        self._file.write_text("".join(f"{key}={value}\n" for key, value in keys.items()))

    def command(self, files: list[str]) -> list[str]:
        if self.is_java:
            return java(f"org.apache.kafka.connect.cli.Connect{self._mode.title()}", *files, version=PREVIOUS)
        return [sys.executable, "-m", "ottla", f"connect-{self._mode}", *files]

    def launch(self, connectors: Sequence[Path] = ()) -> Self:
        command = self.command([str(each) for each in (self._file, *connectors)])
        with self._output.open("ab") as output:
            environment = {**os.environ, "PYTHONPATH": sources()}
            self.process = subprocess.Popen(
                command, stdout=output, stderr=output, env=environment, cwd=self.directory
            )
        return self

    def start(self, connectors: Sequence[Path] = ()) -> Self:
        self.launch(connectors).expect(lambda: self.request("GET", "/health")[0], equals=200)
        return self

    def stop(self, number: signal.Signals = signal.SIGTERM) -> int:
        """End the worker, and return its exit code."""
        self.process.send_signal(number)
        return self.process.wait(60)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        with suppress(AttributeError):  # it was never started
            self.stop(signal.SIGKILL)

    @property
    def log(self) -> str:
        return self._output.read_text()

    def request(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """Return the status and the JSON of the response. The status is 0 if there is none."""
        data = None if body is None else json.dumps(body).encode()
        request = Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            with urlopen(request, timeout=30) as response:
                return response.status, json.loads(response.read() or b"null")
        except HTTPError as error:
            with error:
                return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def put(self, name: str, connector_class: str, **keys: object) -> None:
        """Create or change a connector. Underscores stand for dots."""
        config = {"connector.class": connector_class} | {k.replace("_", "."): str(v) for k, v in keys.items()}

        def attempt() -> bool:
            status, body = self.request("PUT", f"/connectors/{name}/config", config)
            assert status != 400, body
            return status in (200, 201)

        self.expect(attempt)

    def tasks(self, name: str) -> list[dict[str, Any]]:
        """Return the statuses of a connector's tasks."""
        status, body = self.request("GET", f"/connectors/{name}/status")
        return list(body["tasks"]) if status == 200 else []

    def trace(self, name: str) -> str:
        return "".join(task.get("trace") or "" for task in self.tasks(name))

    def expect(self, read: Callable[[], Value | None], **options: Any) -> Value:
        """Wait like `wait_until`. A failure shows the worker's log."""
        return wait_until(read, timeout_s=120, interval_s=0.05, details=lambda: self.log[-4_000:], **options)

    def descendants(self) -> list[int]:
        """Return the ids of all processes below the worker."""
        found = [self.process.pid]
        for pid in found:
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                with suppress(OSError):
                    found += map(int, children.read_text().split())
        return found[1:]


def lines_of(path: Path) -> list[str]:
    return path.read_text().splitlines() if path.exists() else []
