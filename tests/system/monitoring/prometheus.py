"""Run a real Prometheus with the files in deploy/monitoring/, sped up thirty times."""

import json
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import yaml

from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.scraping import get
from tests.support.waiting import wait_until
from tests.system.e2e.containers.composed import ComposedCluster

MONITORING = ROOT / "deploy/monitoring"
_SECONDS_PER_MINUTE = 2


def rules() -> list[dict[str, Any]]:
    return list(yaml.safe_load((MONITORING / "alerts.yml").read_text())["groups"][0]["rules"])


def targets_of(cluster: ComposedCluster, job: int = 0) -> list[str]:
    """Return the local addresses of the targets in prometheus.yml: 0 for nodes, 1 for services."""
    (targets,) = _config()["scrape_configs"][job]["static_configs"]
    return [
        cluster.address(host, int(port)) for host, port in (each.split(":") for each in targets["targets"])
    ]


def _config() -> dict[str, Any]:
    return dict(yaml.safe_load((MONITORING / "prometheus.yml").read_text()))


class Prometheus:
    """A client of its HTTP API."""

    def __init__(self, address: str) -> None:
        self._address = address

    def query(self, expression: str) -> list[dict[str, Any]]:
        status, text = get(self._address, f"/api/v1/query?{urlencode({'query': expression})}")
        assert status == 200, f"{expression}: {text}"
        return list(json.loads(text)["data"]["result"])

    def alerts(self, state: str = "pending|firing") -> set[str]:
        return {each["metric"]["alertname"] for each in self.query(f'ALERTS{{alertstate=~"{state}"}}')}

    def expect(self, *alerts: str) -> None:
        """Wait until these alerts fire. Their texts must have no gaps."""
        wait_until(
            lambda: self.alerts("firing") & set(alerts), equals=set(alerts), timeout_s=120, interval_s=0.3
        )
        for alert in json.loads(get(self._address, "/api/v1/alerts")[1])["data"]["alerts"]:
            assert not re.search(r"^ |  | \.|<error|<no value", alert["annotations"]["summary"]), alert

    def summaries(self, name: str) -> list[str]:
        alerts = json.loads(get(self._address, "/api/v1/alerts")[1])["data"]["alerts"]
        return [alert["annotations"]["summary"] for alert in alerts if alert["labels"]["alertname"] == name]

    def expect_none_of(self, *alerts: str) -> None:
        wait_until(lambda: self.alerts() & set(alerts), equals=set(), interval_s=0.3)

    def has_scraped(self, targets: int) -> bool:
        """Return whether each target has enough samples for a rate."""
        with suppress(OSError):
            is_ready = get(self._address, "/-/ready")[0] == 200
            return is_ready and len(self.query("sum_over_time(up[1m]) >= 3")) == targets
        return False


@contextmanager
def watching(directory: Path, nodes: Sequence[str], services: Sequence[str] = ()) -> Iterator[Prometheus]:
    """Scrape these addresses, and yield when all have answered."""
    config = _config()
    config["global"] = {"scrape_interval": "1s", "evaluation_interval": "500ms"}
    for job, targets in zip(config["scrape_configs"], (nodes, services), strict=True):
        job["static_configs"] = [{"targets": list(targets)}]
    (directory / "prometheus.yml").write_text(yaml.safe_dump(config))
    (directory / "alerts.yml").write_text(
        re.sub(
            r"\b(\d+)m\b",
            lambda minutes: f"{int(minutes[1]) * _SECONDS_PER_MINUTE}s",
            (MONITORING / "alerts.yml").read_text(),
        )
    )
    address, log = f"127.0.0.1:{free_ports(1)[0]}", directory / "prometheus.log"
    options = [
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=series",
        f"--web.listen-address={address}",
    ]
    with (
        log.open("w") as output,
        subprocess.Popen(["prometheus", *options], cwd=directory, stderr=output) as process,
    ):
        try:
            prometheus = Prometheus(address)
            wait_until(
                lambda: prometheus.has_scraped(len(nodes) + len(services)),
                interval_s=0.3,
                details=log.read_text,
            )
            yield prometheus
        finally:
            process.kill()
