"""Run HAPI's FHIR server in a separate process."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until


def java(source: str, argument: object) -> list[str]:
    options = ["-XX:TieredStopAtLevel=1", "-cp", f"{ROOT}/build/peers/hapi-fhir/*"]
    return ["java", *options, str(Path(__file__).with_name(source)), str(argument)]


class FhirClient:
    def __init__(self, port: int) -> None:
        self.url = f"http://127.0.0.1:{port}/fhir"

    def call(self, method: str, path: str, resource: object = None) -> Any:
        headers = dict.fromkeys(["Accept", "Content-Type"], "application/fhir+json") | {
            "Cache-Control": "no-cache"
        }
        body = None if resource is None else json.dumps(resource).encode()
        with urlopen(Request(f"{self.url}/{path}", body, headers, method=method), timeout=120) as response:
            return json.loads(response.read() or b"null")

    def create(self, resource: dict[str, Any]) -> str:
        return f"{resource['resourceType']}/{self.call('POST', resource['resourceType'], resource)['id']}"

    def resources(self, *types: str) -> dict[str, Any]:
        return {
            f"{type_}/{entry['resource']['id']}": entry["resource"]
            for type_ in types
            for entry in self.call("GET", f"{type_}?_count=500&_offset=0").get("entry", [])
        }

    def clear(self) -> None:
        references = self.resources("Observation", "Patient", "Basic")
        entries = [{"request": {"method": "DELETE", "url": reference}} for reference in references]
        self.call("POST", "", {"resourceType": "Bundle", "type": "transaction", "entry": entries})

    def is_ready(self) -> bool:
        with suppress(OSError):
            return bool(self.call("GET", "metadata"))
        return False


@contextmanager
def hapi_server(directory: Path) -> Iterator[FhirClient]:
    (port,) = free_ports(1)
    client = FhirClient(port)
    with subprocess.Popen(java("HapiFhir.java", port), cwd=directory) as process:
        try:
            wait_until(lambda: process.poll() is not None or client.is_ready(), timeout_s=600, interval_s=1)
            assert process.poll() is None, "the server has exited"
            yield client
        finally:
            process.kill()
