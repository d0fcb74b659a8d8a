"""Tests that Ottla returns the same responses as Apache Kafka for every API and version.

`kafka_responses` contains the responses recorded from Apache Kafka. `test_against_kafka` updates them.
"""

from typing import Any

import pytest

from tests.support.nodes.ottla_node import OttlaNode, both_listeners
from tests.system.differential.differences import reason
from tests.system.differential.recording import AFTER_RESTART, SECTIONS, SETTINGS, load, record_responses


@pytest.fixture(scope="module")
def ours(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Any]]:
    node = OttlaNode(tmp_path_factory.mktemp("ottla"))
    settings = [f"{key}={value}" for key, value in SETTINGS.items()]
    node.overrides = [*settings, *both_listeners(node.port, node.controller_port)]
    try:
        return record_responses(node)
    finally:
        node.kill()


@pytest.mark.parametrize("section", [*SECTIONS, *AFTER_RESTART])
def test_responses_match_kafka(section: str, ours: dict[str, dict[str, Any]]) -> None:
    theirs = load(section)
    assert ours[section].keys() == theirs.keys()
    differing = {label for label in theirs if ours[section][label] != theirs[label]}
    known = {label for label in theirs if reason(section, label)}
    for label in sorted(differing - known):
        assert ours[section][label] == theirs[label], label
    assert differing == known, "differences.py lists a difference that no longer exists"
