"""Starts a distributed worker of Ottla or of Apache Kafka as a process."""

import os
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from tests.support.oracle.apache_kafka import LOG4J, PREVIOUS, java
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output


@contextmanager
def rest_worker(directory: Path, properties: Mapping[str, str], *, is_apache: bool = False) -> Iterator[Path]:
    """Yield the file with the worker's log when it has started."""
    directory.mkdir(exist_ok=True)
    file, output = directory / "worker.properties", directory / "worker.out"
    file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    command = [sys.executable, "-m", "ottla", "connect", "start", str(file)]
    if is_apache:
        (directory / "log4j2.yaml").write_text(LOG4J)
        flags = ("-Xmx512m", f"-Dlog4j2.configurationFile={directory / 'log4j2.yaml'}")
        command = java(
            "org.apache.kafka.connect.cli.ConnectDistributed", str(file), flags=flags, version=PREVIOUS
        )
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "src")}
    with (
        output.open("wb") as log,
        subprocess.Popen(command, stdout=log, stderr=log, env=environment) as process,
    ):
        try:
            wait_for_output(process, output, "Kafka Connect started", timeout_s=120)
            yield output
        finally:
            process.kill()
