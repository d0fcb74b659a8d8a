"""Tests that our worker responds like Apache Kafka's. If OTTLA_RECORD is set, the slow test updates the
recording."""

import os
import re
from pathlib import Path

import pytest

from tests.system.connect.rest_recording import DIFFERENCES, load, record, save


@pytest.mark.slow
def test_our_responses_match_kafka_except_for_the_listed_differences(tmp_path: Path) -> None:
    ours, kafka = record(tmp_path, is_apache=False), load()
    for difference in DIFFERENCES:
        for name in [each for each in kafka if re.fullmatch(difference.calls, each)]:
            theirs, own = kafka.pop(name), ours.pop(name)
            assert theirs != own, f"{name} no longer differs"
            assert difference.holds(theirs, own), f"{name}: {difference.reason}"
    assert ours == kafka


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_the_recorded_responses_match_kafka(tmp_path: Path) -> None:
    responses = record(tmp_path, is_apache=True)
    if os.environ.get("OTTLA_RECORD"):
        save(responses)
    assert responses == load()
