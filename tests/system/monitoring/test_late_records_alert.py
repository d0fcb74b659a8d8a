"""Tests that an application that drops late records raises an alert for an hour."""

import subprocess
from pathlib import Path

import pytest
import yaml

from ottla.metrics.sensors import MetricName
from ottla.streams.queries.metrics import families
from tests.system.monitoring.prometheus import rules

pytestmark = pytest.mark.needs("promtool")


@pytest.mark.parametrize(
    ("values", "minute", "fires"),
    [("0x9", 9, False), ("0x4 3x4", 9, True), ("3x9", 9, True), ("0 3x99", 99, False)],
    ids=["none", "a loss", "a loss before the first scrape", "an old loss"],
)
def test_lost_records_raise_an_alert(tmp_path: Path, values: str, minute: int, fires: bool) -> None:
    [family] = families("ward", {MetricName("late-records-lost-total", "stream-metrics"): 0})
    [rule] = [rule for rule in rules() if rule["alert"] == "OttlaLateRecordsLost"]
    expected = [{"labels": '{application_id="ward"}', "value": 1}] * fires
    query = {"expr": "count by (application_id) (ALERTS)", "eval_time": f"{minute}m", "exp_samples": expected}
    series = {"series": f'{family.name}{{application_id="ward"}}', "values": values}
    test = {"interval": "1m", "input_series": [series], "promql_expr_test": [query]}
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "ottla", "rules": [rule]}]}))
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"rule_files": ["rules.yml"], "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
