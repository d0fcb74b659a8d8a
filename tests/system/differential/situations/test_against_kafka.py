"""Tests that Apache Kafka behaves as expected. If OTTLA_RECORD is set, the test updates the recordings."""

import os
from pathlib import Path

import pytest

from tests.support.oracle.apache_kafka import apache_kafka
from tests.system.differential import recording
from tests.system.differential.recorder import Recorder
from tests.system.differential.recording import load, save
from tests.system.differential.situations import gaps
from tests.system.differential.situations.section import record_responses, settings

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]


def test_the_recorded_responses_match_kafka(tmp_path: Path) -> None:
    with apache_kafka(tmp_path / "kafka", overrides=settings(tmp_path)) as node:
        responses = record_responses(node, tmp_path)
    for name in responses:
        if os.environ.get("OTTLA_RECORD"):
            save(name, responses[name])
        assert responses[name] == load(name)


def test_a_share_group_receives_the_records_on_both_sides_of_an_offset_gap(tmp_path: Path) -> None:
    with apache_kafka(tmp_path / "kafka", overrides=recording.SETTINGS) as node:
        gaps.restart_with_logs(node, node.data, gaps.BETWEEN_BATCHES)
        recorder = Recorder(node.port)
        for topic in gaps.BETWEEN_BATCHES:
            for group, mode in gaps.MODES.items():
                member = gaps.Member(recorder, topic, group, mode)
                member.create_group()
                assert member.read() == gaps.offsets_of(topic), (topic, group)
        recorder.close()
