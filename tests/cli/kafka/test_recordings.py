"""Checks only a few recordings against the current Apache Kafka, because each check starts a JVM."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.cli.kafka.record import record_transcript, usage_text
from tests.cli.kafka.transcript import GOLDEN, TOOLS, read_transcript, transcript_text
from tests.support.oracle.apache_kafka import KAFKA_LIB
from tests.support.paths import ROOT, usage_file

pytestmark = pytest.mark.needs("kafka")
_STEPS = 4


@pytest.mark.parametrize("tool", ["kafka-topics", "kafka-groups", "kafka-dump-log"])
def test_the_recorded_usage_text_matches_the_kafka_tool(tool: str) -> None:
    recorded_text = usage_file(TOOLS[tool].command).read_text()
    assert usage_text(TOOLS[tool].java_class) == recorded_text


def test_recording_a_transcript_again_changes_nothing() -> None:
    without_node, *steps = (step for step in read_transcript(GOLDEN / "dump_log.txt") if step.kind != "#")
    sample = [without_node, *(step for step in steps if step.kind == "$")][: _STEPS + 1]
    before = transcript_text(sample)
    assert transcript_text(record_transcript(sample)) == before


def test_the_json_field_table_matches_the_kafka_schemas(tmp_path: Path) -> None:
    out = tmp_path / "fields.py"
    command = [sys.executable, "-m", "tools.json", "--jars", str(KAFKA_LIB), "--out", str(out)]
    subprocess.run(command, cwd=ROOT, check=True, timeout=60)
    assert out.read_text() == (ROOT / "src/ottla/cli/tool_formats/record_json/fields.py").read_text()
