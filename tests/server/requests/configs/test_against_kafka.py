"""Tests that Apache Kafka returns the recorded responses. If OTTLA_RECORD is set, the test records them
again."""

import os
from pathlib import Path

import pytest

from tests.server.requests.configs.recording import record, recorded, responses_of
from tests.support.oracle.apache_kafka import apache_kafka

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]


def test_the_recorded_responses_match_kafka(tmp_path: Path) -> None:
    with apache_kafka(tmp_path / "kafka") as node:
        responses = responses_of(node, 0.4)
    if os.environ.get("OTTLA_RECORD"):
        record(responses)
    assert responses == recorded()
