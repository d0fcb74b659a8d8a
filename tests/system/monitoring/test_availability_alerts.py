"""Tests that alerts fire immediately on the gauges that show a broker protecting its cluster."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.system.monitoring.prometheus import MONITORING


@pytest.mark.needs("promtool")
@pytest.mark.parametrize(
    ("gauge", "alert"),
    [
        ("ottla_disk_low_space", "OttlaDiskFull"),
        ("ottla_disk_hanging", "OttlaDiskHangs"),
        ("ottla_broker_refusing_clients", "OttlaBrokerRefusesClients"),
    ],
)
def test_a_gauge_raises_its_alert_only_for_its_own_broker(tmp_path: Path, gauge: str, alert: str) -> None:
    expected = [{"labels": f'{{alertname="{alert}", instance="1"}}', "value": 1}]
    firing = 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
    test = {
        "interval": "1m",
        "input_series": [{"series": f'{gauge}{{instance="{value}"}}', "values": value} for value in "01"],
        "promql_expr_test": [{"expr": firing, "exp_samples": expected}],
    }
    suite = {"rule_files": [str(MONITORING / "alerts.yml")], "tests": [test]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(suite))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
