"""Tests that configuration requests get the same responses as from Apache Kafka with the same properties.

`kafka_responses.json` contains Kafka's responses, as recorded by `test_against_kafka`.
"""

from pathlib import Path

import pytest

from ottla.cli.kafka.storage import main as storage
from tests.server.requests.configs.recording import recorded, responses_of
from tests.support.nodes.ottla_node import ottla_node
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka

pytestmark = pytest.mark.integration


def test_responses_match_kafka(tmp_path: Path) -> None:
    named = ApacheKafka(tmp_path / "named")
    properties = named.configure()
    assert storage.run(["format", "--standalone", "-t", CLUSTER_ID, "-c", str(properties)]) == 0
    with ottla_node(tmp_path / "node", properties=properties):
        ours, theirs = responses_of(named, 0.05), recorded()
    assert ours.keys() == theirs.keys()
    for label, response in theirs.items():
        assert ours[label] == response, label
