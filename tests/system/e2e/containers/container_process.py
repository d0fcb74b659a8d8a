"""Run `ottla container` as a process."""

import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch
from uuid import uuid4

from ottla.host.health_socket import query_health_problem
from tests.cli.kafka import our_tools
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output


class Container:
    """A controller of a dynamic quorum whose members have these ports."""

    def __init__(self, directory: Path, ports: list[int], node_id: int) -> None:
        self.directory = directory
        self.address = f"127.0.0.1:{ports[node_id]}"
        self.process: subprocess.Popen[bytes] | None = None
        self.variables = {
            "PYTHONPATH": str(ROOT / "src"),
            "OTTLA_CONTAINER": uuid4().hex,
            "KAFKA_NODE_ID": str(node_id),
            "KAFKA_PROCESS_ROLES": "controller",
            "KAFKA_LOG_DIRS": str(directory / "data"),
            "KAFKA_LISTENERS": f"CONTROLLER://{self.address}",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": ",".join(f"127.0.0.1:{port}" for port in ports),
            "KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE": "true",
        }

    def start(self, *variables: str) -> None:
        self.run("container", "--config=config", "--mounted=none", *variables)

    def run(self, *arguments: str) -> None:
        self.directory.mkdir(exist_ok=True)
        command = [sys.executable, "-m", "ottla", *arguments]
        with (self.directory / "log").open("wb") as log:
            self.process = subprocess.Popen(
                command, cwd=self.directory, stdout=log, stderr=log, env=os.environ | self.variables
            )

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def expect(self, text: str) -> None:
        assert self.process is not None
        wait_for_output(self.process, self.directory / "log", text)

    def problem(self) -> str | None:
        with patch.dict(os.environ, self.variables):
            return query_health_problem()

    def has_three_voters(self) -> bool:
        command = [
            "kafka-metadata-quorum",
            "--bootstrap-controller",
            self.address,
            "describe",
            "--replication",
        ]
        table = our_tools.output_of(command, [], {}).out
        directory_id = (
            (self.directory / "data/meta.properties").read_text().split("directory.id=")[1].split()[0]
        )
        voters = [line for line in table.splitlines() if "Leader" in line or "Follower" in line]
        return len(voters) == 3 and directory_id in "".join(voters)
