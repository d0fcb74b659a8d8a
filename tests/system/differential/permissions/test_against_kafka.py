"""Tests that the recording matches Apache Kafka's behaviour. If OTTLA_RECORD is set, the test updates the
recording."""

import os
from pathlib import Path

import pytest

from tests.support.oracle.apache_kafka import apache_kafka
from tests.system.differential import recording
from tests.system.differential.permissions.audited_node import SETTINGS, AuthorizerLog, create_acls
from tests.system.differential.permissions.section import record_responses
from tests.system.differential.recorder import Recorder
from tests.system.differential.recording import load, save

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]


def test_the_recorded_decisions_and_responses_match_kafka(tmp_path: Path) -> None:
    settings = recording.SETTINGS | SETTINGS
    with apache_kafka(tmp_path / "kafka", overrides=settings) as node:
        recorder = Recorder(node.port, node.controller_port)
        create_acls(recorder)
        responses = record_responses(recorder, AuthorizerLog(node.output.read_text).decisions_for)
    if os.environ.get("OTTLA_RECORD"):
        save("permissions", responses)
    assert responses == load("permissions")
