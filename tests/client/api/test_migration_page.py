"""Tests that every name in docs/clients/migration.md exists in Ottla or the other three clients."""

import ast
import inspect
import re
import warnings
from collections.abc import Iterator
from dataclasses import fields
from typing import Any, NamedTuple

import aiokafka
import confluent_kafka
import pytest

import ottla.client
from ottla.client import blocking
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.streams import App, Context, Stream, TimeWindows, Topic
from ottla.testing import Kafka
from tests.support.paths import ROOT

with warnings.catch_warnings(action="ignore"):  # about its own use of the standard library
    import kafka as kafka_python

pytest_plugins = ["ottla.testing.plugin"]

PAGE = (ROOT / "docs/clients/migration.md").read_text(encoding="utf-8")
Names = dict[str, Any]
_OURS = {"record": ottla.client.ConsumerRecord, "admin": ottla.client.Admin}
ASYNC: Names = {"producer": ottla.client.Producer, "consumer": ottla.client.Consumer, **_OURS}
BLOCKING: Names = {"producer": blocking.Producer, "consumer": blocking.Consumer, **_OURS}
THEIRS: dict[str, Names] = {
    "aiokafka": {"producer": aiokafka.AIOKafkaProducer, "consumer": aiokafka.AIOKafkaConsumer},
    "kafka-python": {"producer": kafka_python.KafkaProducer, "consumer": kafka_python.KafkaConsumer},
    "confluent-kafka": {
        "producer": confluent_kafka.Producer,
        "consumer": confluent_kafka.Consumer,
        "message": confluent_kafka.Message,
    },
}


class Row(NamedTuple):
    """One row of the table about `library`."""

    library: str
    theirs: str
    ours: str


def rows() -> Iterator[Row]:
    for section in PAGE.split("\n## From ")[1:]:
        for theirs, ours in re.findall(r"^\| `(.+?)` \| (?:`(.+?)`)? ?\| ?", section, re.MULTILINE):
            yield Row(section.partition("\n")[0], theirs, ours)


def check(code: str, names: Names, settings: set[str]) -> None:
    """Check that the attributes exist and that the calls have parameters with these names."""
    for node in ast.walk(ast.parse(code)):
        if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in names:
            assert hasattr(names[node.value.id], node.attr) or node.attr == "rebalance_listener", node.attr
        if not isinstance(node, ast.Call):
            continue
        keywords = {each.arg for each in node.keywords}
        if isinstance(node.func, ast.Name):
            assert keywords <= settings
        elif isinstance(node.func, ast.Attribute) and isinstance(node.func.value, ast.Name):
            method = getattr(names.get(node.func.value.id), node.func.attr, None)
            if inspect.isfunction(method):
                inspect.signature(method).bind(None, *node.args, **dict.fromkeys(map(str, keywords)))


def settings_of(library: str) -> set[str]:
    if library == "kafka-python":
        return {*kafka_python.KafkaProducer.DEFAULT_CONFIG, *kafka_python.KafkaConsumer.DEFAULT_CONFIG}
    clients = (aiokafka.AIOKafkaProducer, aiokafka.AIOKafkaConsumer)
    return {name for client in clients for name in inspect.signature(client).parameters}


@pytest.mark.parametrize(
    "row", [row for row in rows() if row.library in THEIRS], ids=lambda row: f"{row.library} {row.theirs}"
)
def test_the_names_in_each_table_row_exist(row: Row) -> None:
    check(row.theirs, THEIRS[row.library], settings_of(row.library))
    ours = ASYNC if row.library == "aiokafka" else BLOCKING
    check(row.ours, ours, {field.name for field in fields(ConsumerSettings)})


@pytest.mark.parametrize("code", [row.ours for row in rows() if row.library not in THEIRS and row.ours])
def test_the_replacement_for_a_framework_feature_exists(code: str) -> None:
    grouped = App("ward").stream(Topic("orders", key=str)).group_by_key()
    names = ASYNC | {"app": App, "stream": Stream, "grouped": type(grouped), "context": Context}
    classes = (App, Topic, TimeWindows)
    check(code, names, {name for class_ in classes for name in inspect.signature(class_).parameters})


def partitions_of_keys(kafka: Kafka, write: Any) -> dict[bytes | None, int]:
    topic = kafka.topic(partitions=8)
    write(topic, [f"patient-{number}" for number in range(20)])
    return {record.key: record.partition for record in kafka.read(topic, 20)}


def test_only_librdkafka_has_a_different_default_partitioner(kafka: Kafka) -> None:
    def write_ours(topic: str, keys: list[str]) -> None:
        with blocking.Producer(bootstrap_servers=kafka.bootstrap) as producer:
            for key in keys:
                producer.enqueue(topic, "x", key=key)

    def write_confluent(topic: str, keys: list[str], **settings: str) -> None:
        producer = confluent_kafka.Producer({"bootstrap.servers": kafka.bootstrap, **settings})
        for key in keys:
            producer.produce(topic, "x", key)
        producer.flush()

    ours = partitions_of_keys(kafka, write_ours)
    assert partitions_of_keys(kafka, write_confluent) != ours
    assert ours == partitions_of_keys(
        kafka, lambda topic, keys: write_confluent(topic, keys, partitioner="murmur2_random")
    )
