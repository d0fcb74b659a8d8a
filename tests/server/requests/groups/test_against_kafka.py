"""Tests that Apache Kafka returns the recorded responses. If OTTLA_RECORD is set, the test records them
again."""

import json
import os
from pathlib import Path

import pytest

from tests.server.requests.groups.chapters import send_all
from tests.server.requests.groups.kafka_broker import KafkaBroker
from tests.server.requests.groups.test_responses import RECORDED
from tests.server.requests.groups.transcript import Transcript
from tests.support.oracle.apache_kafka import apache_kafka

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]


def test_the_recorded_responses_match_kafka(tmp_path: Path) -> None:
    with apache_kafka(tmp_path / "kafka", overrides={"auto.create.topics.enable": "false"}) as node:
        broker = KafkaBroker(node.port)
        transcript = Transcript(broker)
        send_all(transcript)
        broker.close()
    responses = json.loads(json.dumps(transcript.responses))
    if os.environ.get("OTTLA_RECORD"):
        lines = ",\n".join(
            f"{json.dumps(label)}: {json.dumps(response)}" for label, response in responses.items()
        )
        RECORDED.write_text(f"{{\n{lines}\n}}\n")
    assert responses == json.loads(RECORDED.read_text())
