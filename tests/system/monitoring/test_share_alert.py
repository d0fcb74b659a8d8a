"""Tests for the alert on jobs that were deleted before a share group finished them."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.system.monitoring.prometheus import MONITORING


@pytest.mark.needs("promtool")
def test_the_alert_fires_for_an_hour_on_the_broker_whose_count_has_grown(tmp_path: Path) -> None:
    firing = 'count by (instance) (ALERTS{alertstate="firing", alertname="OttlaShareJobsDeleted"})'
    counts = {"never": "0x90", "long-ago": "5x90", "now": "0x4 5x85"}
    test = {
        "interval": "1m",
        "input_series": [
            {"series": f'ottla_share_deleted_records_total{{instance="{name}"}}', "values": values}
            for name, values in counts.items()
        ],
        "promql_expr_test": [
            {"expr": firing, "eval_time": "6m", "exp_samples": [{"labels": '{instance="now"}', "value": 1}]},
            {"expr": firing, "eval_time": "70m", "exp_samples": []},
        ],
    }
    suite = {"rule_files": [str(MONITORING / "alerts.yml")], "tests": [test]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(suite))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
