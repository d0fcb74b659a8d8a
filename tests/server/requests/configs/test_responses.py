"""Tests that configuration requests get the same responses as from Apache Kafka with the same properties.

`kafka_responses.json` contains Kafka's responses, as recorded by `test_against_kafka`.
"""

from pathlib import Path
from typing import Any

import pytest

from ottla.cli.kafka.storage import main as storage
from ottla.server.config.defaults import SAFE_DEFAULTS
from ottla.server.config.describing import ConfigSource
from tests.server.requests.configs.recording import recorded, responses_of
from tests.support.nodes.ottla_node import ottla_node
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka

pytestmark = pytest.mark.integration


def with_our_defaults(response: Any) -> Any:
    """Replace the defaults in which Ottla differs. A response lists them even below an explicit setting."""
    if isinstance(response, list):
        return sorted(map(with_our_defaults, response), key=str)
    if not isinstance(response, dict):
        return response

    adapted = {key: with_our_defaults(value) for key, value in response.items()}
    is_default = adapted.get("config_source", adapted.get("source")) == ConfigSource.DEFAULT
    if is_default and adapted["name"] in SAFE_DEFAULTS:
        adapted["value"] = SAFE_DEFAULTS[adapted["name"]]
    return adapted


def test_responses_match_kafka(tmp_path: Path) -> None:
    named = ApacheKafka(tmp_path / "named")
    properties = named.configure()
    assert storage.run(["format", "--standalone", "-t", CLUSTER_ID, "-c", str(properties)]) == 0
    with ottla_node(tmp_path / "node", properties=properties):
        ours, theirs = responses_of(named, 0.05), recorded()
    assert ours.keys() == theirs.keys()
    for label, response in theirs.items():
        assert ours[label] == with_our_defaults(response), label
