"""Tests for the alert that fires when a node stays above the sizing guide's 1 GB."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.system.monitoring.prometheus import MONITORING


@pytest.mark.needs("promtool")
def test_the_alert_fires_only_for_a_node_that_stays_above_one_gigabyte(tmp_path: Path) -> None:
    memory = {"large": "1.1e9x20", "small": "0.9e9x20", "spike": "1e8x9 2e9x10", "worker": "2e9x20"}
    series = [
        {"series": f'process_resident_memory_bytes{{job="ottla", instance="{name}"}}', "values": values}
        for name, values in memory.items()
    ]
    series += [
        {"series": f'ottla_node_info{{job="ottla", instance="{name}", roles="broker"}}', "values": "1x20"}
        for name in ("large", "small", "spike")
    ]
    check = {
        "expr": 'count by (instance) (ALERTS{alertname="OttlaNodeMemoryHigh", alertstate="firing"})',
        "eval_time": "20m",
        "exp_samples": [{"labels": '{instance="large"}', "value": 1}],
    }

    test = {"interval": "1m", "input_series": series, "promql_expr_test": [check]}
    suite = {"rule_files": [str(MONITORING / "alerts.yml")], "tests": [test]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(suite))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
