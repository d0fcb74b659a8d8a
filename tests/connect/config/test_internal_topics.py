"""Tests that a connector can't use the workers' internal topics, even with their credentials."""

import pytest

from ottla.connect import ConfigException, SourceRecord
from ottla.connect.config.connector_config import configure_connector
from ottla.connect.tasks.pipeline import Pipeline, StageError
from tests.connect.tasks.running import exactly_once, worker_config

WORKER = worker_config(keys=exactly_once("offsets"))
SINK = {"name": "a", "connector.class": "FileStreamSink"}
SOURCE = {"name": "a", "connector.class": "GeneratorSource", "topic": "a"}


@pytest.mark.parametrize(
    "properties",
    [
        SINK | {"topics": "a, configs"},
        SINK | {"topics.regex": "(?i)CONF.*"},
        SINK | {"topics": "a", "errors.deadletterqueue.topic.name": " statuses"},
        SOURCE | {"topic": "offsets"},
        SOURCE | {"errors.deadletterqueue.topic.name": "configs"},
        SOURCE | {"offsets.storage.topic": "configs"},
    ],
)
def test_no_setting_can_name_a_worker_topic(properties: dict[str, str]) -> None:
    with pytest.raises(ConfigException, match="is reserved for the workers"):
        configure_connector(properties, WORKER)


@pytest.mark.parametrize(
    "properties",
    [
        SINK | {"topics.regex": "(?!(configs|offsets|statuses)$).*"},
        SOURCE | {"offsets.storage.topic": "offsets"},
    ],
)
def test_a_sink_may_read_non_worker_topics_and_a_source_may_name_the_shared_offsets_topic(
    properties: dict[str, str],
) -> None:
    assert configure_connector(properties, WORKER).config.name == "a"


@pytest.mark.parametrize("topic", ["configs", "offsets", "statuses"])
def test_a_record_routed_to_a_worker_topic_is_invalid(topic: str) -> None:
    router = {"type": "RegexRouter", "regex": ".*", "replacement": topic}
    keys = {"transforms": "route"} | {f"transforms.route.{key}": text for key, text in router.items()}
    pipeline = Pipeline(configure_connector(SOURCE | keys, WORKER), WORKER)
    with pytest.raises(StageError, match="is reserved for the workers") as raised:
        pipeline.encode(SourceRecord(topic="a", value="a"))
    assert raised.value.is_invalid_record
