"""Tests that each stalled consumer raises one alert, with as much detail as its metrics provide."""

import subprocess
from pathlib import Path

import pytest
import yaml

from tests.system.monitoring.prometheus import rules

pytestmark = pytest.mark.needs("promtool")
PLACE = 'topic="adt", partition="0", offset="17", error_class="TimeoutError"'
WAITS = "has been blocked at offset 17 of adt-0 since 1970-01-01 00:00:01 +0000 UTC, after TimeoutError."
STREAMS_STALLED = 'kafka_streams_stream_metrics_processing_stalled{application_id="ward", instance="a"}'
STREAMS_WAITS = f'ottla_consumer_waiting_since_seconds{{consumer="streams:ward", {PLACE}}}'
TASK_STALLED = 'ottla_connect_task_stalled{connector="lab", task="0"}'
TASK_WAITS = f'ottla_connect_task_waiting_since_seconds{{connector="lab", task="0", {PLACE}}}'


@pytest.mark.parametrize(
    ("samples", "summaries"),
    [
        ({STREAMS_STALLED: 0, TASK_STALLED: 0}, []),
        ({STREAMS_STALLED: 2}, ["streams:ward is stalled."]),
        ({STREAMS_STALLED: 1, STREAMS_WAITS: 1}, [f"streams:ward {WAITS}"]),
        ({TASK_STALLED: 1}, ["connector:lab is stalled."]),
        ({TASK_STALLED: 1, TASK_WAITS: 1}, [f"sink:lab {WAITS}"]),
        ({STREAMS_STALLED: 1, TASK_WAITS: 1}, [f"sink:lab {WAITS}", "streams:ward is stalled."]),
    ],
)
def test_a_stalled_reader_raises_one_alert(
    tmp_path: Path, samples: dict[str, int], summaries: list[str]
) -> None:
    [rule] = [rule for rule in rules() if rule["alert"] == "OttlaConsumerStalled"]
    rule["labels"] = {"summary": rule.pop("annotations")["summary"]}  # queries return only labels
    expected = [{"labels": f'{{summary="{summary}"}}', "value": 1} for summary in summaries]
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": str(value)} for name, value in samples.items()],
        "promql_expr_test": [{"expr": "count by (summary) (ALERTS)", "exp_samples": expected}],
    }
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "ottla", "rules": [rule]}]}))
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"rule_files": ["rules.yml"], "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
