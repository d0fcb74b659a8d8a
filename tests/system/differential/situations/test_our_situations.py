"""Tests that Ottla responds like Apache Kafka with multiple log directories and with missing brokers."""

from typing import Any

import pytest

from tests.support.nodes.ottla_node import OttlaNode, both_listeners
from tests.system.differential.recording import load
from tests.system.differential.situations.section import NAMES, record_responses, settings


@pytest.fixture(scope="module")
def ours(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Any]]:
    root = tmp_path_factory.mktemp("situations")
    node = OttlaNode(root)
    overrides = [f"{key}={value}" for key, value in settings(root).items()]
    node.overrides = [*overrides, *both_listeners(node.port, node.controller_port)]
    try:
        node.start()
        return record_responses(node, root)
    finally:
        node.kill()


@pytest.mark.parametrize("name", NAMES)
def test_responses_match_kafka(name: str, ours: dict[str, dict[str, Any]]) -> None:
    assert ours[name] == load(name)
