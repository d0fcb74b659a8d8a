"""Tests that Kafka Streams group members receive the same responses as from Apache Kafka (KIP-1071)."""

import os
from pathlib import Path

import pytest

from ottla.server.config.definitions import TOPOLOGY_DESCRIPTIONS
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import apache_kafka
from tests.system.differential.recording import SETTINGS, load, run_section, save
from tests.system.differential.sections.streams_groups import streams_groups

_SETTINGS = {
    **SETTINGS,
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.assignment.interval.ms": "0",
    "group.streams.topology.description.plugin.class": TOPOLOGY_DESCRIPTIONS,
}


def test_responses_match_kafka(tmp_path: Path) -> None:
    node = OttlaNode(tmp_path, overrides=[f"{key}={value}" for key, value in _SETTINGS.items()])
    node.start()
    try:
        ours, theirs = run_section(streams_groups, node), load("streams_groups")
    finally:
        node.kill()
    assert ours.keys() == theirs.keys()
    for label, response in theirs.items():
        assert ours[label] == response, label


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_the_recorded_responses_match_kafka(tmp_path: Path) -> None:
    with apache_kafka(tmp_path / "kafka", overrides=_SETTINGS) as kafka:
        responses = run_section(streams_groups, kafka)
    if os.environ.get("OTTLA_RECORD"):
        save("streams_groups", responses)
    assert responses == load("streams_groups")
