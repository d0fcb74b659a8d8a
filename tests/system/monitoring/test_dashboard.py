"""Tests that each dashboard query returns a result from a real Prometheus that monitors the compose.yaml
cluster."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.protocol.errors import KafkaError
from tests.support.paths import ROOT
from tests.support.repeated import Repeated
from tests.support.scraping import Scrape
from tests.support.waiting import wait_until
from tests.system.e2e.containers.composed import composed
from tests.system.monitoring.prometheus import MONITORING, rules, targets_of, watching


def queries() -> list[str]:
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    found = [target["expr"] for panel in panels for target in panel.get("targets", ())]
    return [re.sub(r"\$__(rate_interval|range)", "1m", each).replace("$job", "ottla") for each in found]


def test_the_documentation_explains_each_alert() -> None:
    page = (ROOT / "docs/operations/alerts.md").read_text()
    explained = re.findall(r"^## (Ottla\w+)$", page, re.MULTILINE)
    assert explained == [rule["alert"] for rule in rules()]


@pytest.mark.needs("promtool")
def test_prometheus_accepts_the_files_unchanged() -> None:
    subprocess.run(["promtool", "check", "config", MONITORING / "prometheus.yml"], check=True)


@pytest.mark.slow
@pytest.mark.needs("prometheus")
def test_each_query_returns_a_result(tmp_path: Path) -> None:
    with composed(tmp_path, "deploy/compose.console.yaml") as cluster:
        bootstrap = cluster.address("broker-1", 19092)
        with (
            Admin(bootstrap_servers=bootstrap) as admin,
            Producer(bootstrap_servers=bootstrap) as producer,
            watching(tmp_path, targets_of(cluster), targets_of(cluster, 1)) as prometheus,
        ):
            admin.create_topic("vitals", 3, 3)
            admin.alter_group_offsets("nurses", {TopicPartition("vitals", 0): 0})

            def work() -> None:
                producer.send("vitals", b"72")
                with pytest.raises(KafkaError):
                    admin.create_topic("vitals")

            with Repeated(work, 0.2):
                wait_until(
                    lambda: [each for each in queries() if not prometheus.query(each)],
                    equals=[],
                    interval_s=1,
                )
        broker = Scrape(cluster.address("broker-1", 9404))
    assert broker("kafka_server_raftmetrics_current_state", current_state="observer") == 1
    assert broker.total("kafka_server_raftmetrics_fetch_records_rate") > 0
    assert (
        broker.total("kafka_server_raftchannelmetrics_incoming_byte_total")
        > broker.total("kafka_server_raftchannelmetrics_response_total")
        > 0
    )
    assert (
        broker.total("kafka_server_brokertopicmetrics_totalfetchrequests_total", topic="__consumer_offsets")
        > 0
    )
    assert broker("kafka_server_brokertopicmetrics_bytesout_total", topic="__consumer_offsets") == 0, (
        "replication"
    )
