"""Tests that a single voter raises an alert only if the cluster has other controllers."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.system.monitoring.prometheus import MONITORING


@pytest.mark.needs("promtool")
@pytest.mark.parametrize(("controllers", "voters", "fires"), [(1, 1, False), (3, 1, True), (3, 3, False)])
def test_the_alert_fires_for_a_single_voter_among_several_controllers(
    tmp_path: Path, *, controllers: int, voters: int, fires: bool
) -> None:
    series = [
        {"series": f'{gauge}{{job="ottla", instance="{node}"}}', "values": f"{value}x5"}
        for node in range(controllers)
        for gauge, value in (
            ("kafka_server_raftmetrics_number_of_voters", voters),
            ("kafka_controller_kafkacontroller_activecontrollercount", int(node == 0)),
            ("ottla_node_in_quorum", int(node < voters)),
        )
    ]
    check = {
        "expr": 'count(ALERTS{alertname="OttlaOneMoreFailureStopsQuorum", alertstate="firing"})',
        "eval_time": "4m",
        "exp_samples": [{"labels": "{}", "value": 1}] if fires else [],
    }
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [check]}
    suite = {"rule_files": [str(MONITORING / "alerts.yml")], "tests": [test]}
    (tmp_path / "test.yml").write_text(yaml.safe_dump(suite))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
