"""Apicurio Registry, with its schemas in memory. Tests need the mark `needs("peer-apicurio")`."""

import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.support.http_calls import call
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until


@contextmanager
def apicurio_registry(directory: Path, timeout_s: float = 600) -> Iterator[str]:
    """Run the registry, and yield the URL below which its APIs are."""
    with tarfile.open(next((ROOT / "build/peers/apicurio").glob("*.tar.gz"))) as archive:
        archive.extractall(directory, filter="data")
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}/apis"
    options = ["-XX:TieredStopAtLevel=1", "-Dquarkus.http.host=127.0.0.1", f"-Dquarkus.http.port={port}"]
    command = ["java", *options, "-jar", str(next(directory.glob("*-runner.jar")))]

    def is_ready() -> bool:
        with suppress(OSError):
            return call(f"{url}/ccompat/v6/subjects").status == 200
        return False

    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            wait_until(is_ready, timeout_s=timeout_s, interval_s=0.5)
            yield url
        finally:
            process.kill()
