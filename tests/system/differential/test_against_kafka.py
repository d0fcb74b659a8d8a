"""Tests that the recorded responses match Apache Kafka. If OTTLA_RECORD is set, the test updates the
recordings."""

import os
from pathlib import Path

import pytest

from tests.support.oracle.apache_kafka import ApacheKafka
from tests.system.differential.recording import SETTINGS, load, record_responses, save

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]


def test_the_recorded_responses_match_kafka(tmp_path: Path) -> None:
    node = ApacheKafka(tmp_path / "kafka", overrides=SETTINGS)
    node.format()
    try:
        responses = record_responses(node)
    finally:
        node.kill()
    for section in responses:
        if os.environ.get("OTTLA_RECORD"):
            save(section, responses[section])
        assert responses[section] == load(section)
