"""Tests that the commands say what the default week really deletes."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Producer
from ottla.client.runtime.ports import wall_ms
from ottla.testing import Kafka, broker

pytestmark = pytest.mark.integration

_NOTE = "No retention time is set"


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


def aged_topic(kafka: Kafka, size: int, **configs: Any) -> str:
    """Return a topic with three records that are a month old."""
    topic = kafka.topic(**configs)
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for _ in range(3):
            producer.send(topic, b"x" * size, timestamp_ms=wall_ms() - 30 * 86_400_000)
    return topic


def printed(kafka: Kafka, capsys: pytest.CaptureFixture[str], command: str) -> str:
    assert run(["topics", *command.split(), kafka.bootstrap]) == 0
    return " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize("command", ["show", "describe"])
def test_only_a_topic_without_a_chosen_retention_is_shown_with_a_note(
    kafka: Kafka, capsys: pytest.CaptureFixture[str], command: str
) -> None:
    assert "larger than 1 GiB" in printed(kafka, capsys, f"{command} {kafka.topic()}")
    assert _NOTE not in printed(kafka, capsys, f"{command} {kafka.topic(retention_ms=604_800_000)}")
    assert _NOTE not in printed(kafka, capsys, f"{command} {kafka.topic(cleanup_policy='compact')}")


def test_the_description_in_json_has_the_size_that_is_kept(
    kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    for topic, kept in ((kafka.topic(), 2**30), (kafka.topic(retention_ms=-1), None)):
        assert json.loads(printed(kafka, capsys, f"describe {topic} --json"))["keptBytes"] == kept


@pytest.mark.parametrize(
    ("size", "configs", "change", "count", "warns", "has_note"),
    [
        (10, {}, "--set retention.ms=7d", 3, True, False),
        (10, {}, "--set retention.ms=-1", 0, False, False),
        (10, {}, "--set retention.bytes=10GB", 0, True, True),
        (10, {}, "--set cleanup.policy=compact,delete", 3, True, False),
        (10, {}, "--set segment.bytes=2000MiB", 0, False, True),
        (10, {}, "--set segment.ms=1d", 0, False, False),
        (10, {}, "--unset retention.ms", 0, False, True),
        (10, {"retention_ms": 604_800_000}, "--unset retention.ms", 0, False, True),
        (10, {"retention_ms": -1}, "--set segment.bytes=1MiB", 0, False, False),
        (600_000, {}, "--set segment.bytes=1MiB", 3, True, True),
        (600_000, {"retention_ms": -1, "segment_bytes": 2**20}, "--unset retention.ms", 3, True, True),
    ],
)
def test_a_preview_counts_what_the_week_deletes_after_the_change(
    kafka: Kafka,
    capsys: pytest.CaptureFixture[str],
    size: int,
    configs: dict[str, Any],
    change: str,
    count: int,
    warns: bool,
    has_note: bool,
) -> None:
    topic = aged_topic(kafka, size, **configs)
    preview = json.loads(printed(kafka, capsys, f"alter-config {topic} {change} --dry-run --json"))
    effects = " ".join(preview["effects"])
    assert (preview["recordsDeleted"], bool(preview["warnings"]), _NOTE in effects) == (
        count,
        warns,
        has_note,
    )
    assert not (has_note and "go within" in effects)
