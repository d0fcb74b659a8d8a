"""Tests that the generated documentation pages agree with the code."""

import tomllib

import pytest
from tools.docs.pages import pages

from ottla.server.config.kafka_definitions import TOPIC_SYNONYMS
from ottla.server.config.support import BROKER_SUPPORTED, TOPIC_SUPPORTED
from tests.support.paths import ROOT

pytestmark = pytest.mark.integration


@pytest.mark.interpreted
def test_all_generated_pages_are_up_to_date() -> None:
    stale = [path.name for path, text in pages().items() if path.read_text(encoding="utf-8") != text]
    assert not stale, "run `make docs`"


def test_descriptions_cover_exactly_the_supported_settings() -> None:
    described = tomllib.loads(
        (ROOT / "src/ottla/server/config/descriptions.toml").read_text(encoding="utf-8")
    )
    of_topics = {broker for synonyms in TOPIC_SYNONYMS.values() for broker, _ in synonyms}
    assert set(described["topic"]) == set(TOPIC_SUPPORTED)
    assert set(described["broker"]) | of_topics >= set(BROKER_SUPPORTED)
    assert set(described["broker"]) <= set(BROKER_SUPPORTED)
