"""Read `/metrics` with the parser from the official Prometheus Python client."""

from collections.abc import Mapping
from contextlib import closing
from http.client import HTTPConnection

from prometheus_client.parser import text_string_to_metric_families


def get(address: str, path: str, headers: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Return the status and the text of a response. `address` is `HOST:PORT`, or a URL without a path."""
    with closing(HTTPConnection(address.removeprefix("http://"), timeout=60)) as connection:
        connection.request("GET", path, headers=dict(headers or {}))
        with connection.getresponse() as response:
            return response.status, response.read().decode()


class Scrape:
    """The metrics of one process at one moment."""

    def __init__(self, address: str) -> None:
        status, self.text = get(address, "/metrics")
        assert status == 200, self.text
        self.samples = [
            each for family in text_string_to_metric_families(self.text) for each in family.samples
        ]

    def __call__(self, name: str, **labels: object) -> float | None:
        """Return the value of the sample with exactly these labels, or None."""
        wanted = {key: str(value) for key, value in labels.items()}
        return next((each.value for each in self.samples if (each.name, each.labels) == (name, wanted)), None)

    def total(self, name: str, **labels: object) -> float:
        """Return the sum of the samples with these labels, and any others."""
        wanted = {key: str(value) for key, value in labels.items()}.items()
        return sum(each.value for each in self.samples if each.name == name and wanted <= each.labels.items())
