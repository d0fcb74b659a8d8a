"""Tests for the alerts that fire when a backup is missing or a deployed component stops reporting."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.system.monitoring.prometheus import MONITORING

pytestmark = pytest.mark.needs("promtool")

_BACKUP_AGE = 'ottla_backup_age_seconds{job="ottla-services", instance="console"}'
_ALWAYS = "1x200"
_FOR_AN_HOUR = "1x60 stale"


def up(job: str, instance: str) -> str:
    return f'up{{job="{job}", instance="{instance}"}}'


def expect_alerts(directory: Path, series: dict[str, str], firing: dict[int, list[str]]) -> None:
    """Check exactly which alerts fire at each minute in `firing`. The series have one sample per minute."""
    checks = [
        {
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
            "eval_time": f"{minute}m",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names],
        }
        for minute, names in firing.items()
    ]
    inputs = [{"series": name, "values": values} for name, values in series.items()]
    test = {"interval": "1m", "input_series": inputs, "promql_expr_test": checks}

    suite = {"rule_files": [str(MONITORING / "alerts.yml")], "tests": [test]}
    (directory / "test.yml").write_text(yaml.safe_dump(suite))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=directory, check=True)


def test_a_cluster_with_only_nodes_warns_about_its_backup_after_an_hour(tmp_path: Path) -> None:
    expect_alerts(tmp_path, {up("ottla", "broker"): _ALWAYS}, {59: [], 61: ["OttlaBackupMissing"]})


def test_the_first_restore_point_clears_the_warning(tmp_path: Path) -> None:
    expect_alerts(tmp_path, {_BACKUP_AGE: "_x70 5x10"}, {65: ["OttlaBackupMissing"], 75: []})


def test_a_backup_that_is_no_longer_reported_warns_after_an_hour(tmp_path: Path) -> None:
    expect_alerts(tmp_path, {_BACKUP_AGE: "5x10 stale"}, {65: [], 75: ["OttlaBackupMissing"]})


@pytest.mark.parametrize(
    "targets",
    [
        pytest.param({up("ottla-services", "connect"): _FOR_AN_HOUR}, id="the only service"),
        pytest.param({up("ottla", "0"): _ALWAYS, up("ottla", "1"): _FOR_AN_HOUR}, id="one standby"),
        pytest.param({up("ottla", "0"): _FOR_AN_HOUR, up("ottla", "1"): _FOR_AN_HOUR}, id="all nodes"),
    ],
)
def test_a_target_that_disappears_raises_an_alert(tmp_path: Path, targets: dict[str, str]) -> None:
    expect_alerts(tmp_path, targets | {_BACKUP_AGE: _ALWAYS}, {65: [], 75: ["OttlaTargetMissing"]})


def test_a_target_that_fails_raises_only_one_alert(tmp_path: Path) -> None:
    series = {up("ottla-services", "connect"): "1x60 0x60", _BACKUP_AGE: _ALWAYS}
    expect_alerts(tmp_path, series, {90: ["OttlaProcessDown"]})


@pytest.mark.parametrize(
    "targets",
    [
        pytest.param({up("ottla", "old"): _FOR_AN_HOUR, up("ottla", "new"): "_x66 1x60"}, id="restart"),
        pytest.param({up("ottla", "old"): _FOR_AN_HOUR, up("ottla", "new"): "_x52 1x60"}, id="overlap"),
        pytest.param({up("postgres", "database"): _FOR_AN_HOUR}, id="another job"),
    ],
)
def test_replaced_pods_and_other_jobs_do_not_raise_alerts(tmp_path: Path, targets: dict[str, str]) -> None:
    expect_alerts(tmp_path, targets | {_BACKUP_AGE: _ALWAYS}, {65: [], 75: [], 90: []})
