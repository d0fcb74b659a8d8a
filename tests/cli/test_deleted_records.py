"""Emptying a topic moves idle groups and names running ones, and a stopped group can continue."""

import json
import re
import shlex
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.cli.main import run
from ottla.client import OffsetOutOfRange, TopicPartition
from ottla.client.blocking import Admin, Consumer
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.testing import Kafka, broker

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def admin(kafka: Kafka) -> Iterator[Admin]:
    with Admin(bootstrap_servers=kafka.bootstrap) as client:
        yield client


def test_emptying_a_topic_moves_idle_groups_and_names_running_ones(
    kafka: Kafka, admin: Admin, capsys: pytest.CaptureFixture[str]
) -> None:
    topic = kafka.topic()
    partition = TopicPartition(topic, 0)
    kafka.produce(topic, b"1", b"2", b"3")
    admin.alter_group_offsets("idle", {partition: CommittedOffset(1, metadata="its own")})
    admin.alter_group_offsets("busy", {partition: 1})
    admin.alter_group_offsets("done", {partition: 3})

    with Consumer(topic, bootstrap_servers=kafka.bootstrap, group_id="busy") as busy:
        busy.poll(max_records=1)
        assert run(["topics", "empty", topic, "--yes", kafka.bootstrap]) == 0

    output = "".join(capsys.readouterr())
    assert "These idle groups skip the deleted records: idle." in output
    assert "These running groups stop if they haven't read all records by then: busy." in output
    assert admin.fetch_group_offsets("idle") == {partition: CommittedOffset(3, metadata="its own")}
    assert admin.fetch_group_offsets("busy")[partition].offset == 1


def test_emptying_a_topic_also_moves_a_group_that_stores_its_offsets(kafka: Kafka) -> None:
    def next_value() -> bytes | None:
        consumer = Consumer(topic, bootstrap_servers=kafka.bootstrap, group_id=topic)
        consumer.stored_offsets = lambda _: stored
        with consumer:
            [record] = consumer.poll(max_records=1)
            stored[TopicPartition(topic, 0)] = record.offset + 1
            consumer.commit()
        return record.value

    stored: dict[TopicPartition, int] = {}
    topic = kafka.topic()
    kafka.produce(topic, b"read", b"deleted")
    assert next_value() == b"read"
    assert run(["topics", "empty", topic, "--yes", kafka.bootstrap]) == 0
    kafka.produce(topic, b"new")
    assert next_value() == b"new"


def deletions(kafka: Kafka, group: str, capsys: pytest.CaptureFixture[str]) -> list[Any]:
    """Return what `status` reports about a group's deleted records."""
    capsys.readouterr()
    run(["status", "group", "--json", "--bootstrap-server", kafka.bootstrap, "--", group])
    explanations = json.loads(capsys.readouterr().out)["explanations"]
    return [explanation for explanation in explanations if explanation["cause"] == "records-deleted"]


@pytest.mark.parametrize("group", ["night shift", "-night"])
def test_the_error_and_status_suggest_one_command_that_skips_only_the_deleted_records(
    kafka: Kafka, admin: Admin, capsys: pytest.CaptureFixture[str], group: str
) -> None:
    topic = kafka.topic(2)
    lossy, intact = TopicPartition(topic, 0), TopicPartition(topic, 1)
    for partition in (0, 1):
        kafka.produce(topic, b"0", b"1", b"2", partition=partition)
    before = dict.fromkeys((lossy, intact), CommittedOffset(1, metadata="the stream time"))
    admin.alter_group_offsets(group, before)
    admin.delete_records({lossy: 2})

    consumer = Consumer(topic, bootstrap_servers=kafka.bootstrap, group_id=group, enable_auto_commit=False)
    with consumer, pytest.raises(OffsetOutOfRange) as error:
        list(consumer)
    [command] = re.findall("`ottla (.*)`", str(error.value))

    [deletion] = deletions(kafka, group, capsys)
    assert deletion["nextSteps"][-1]["command"].endswith(f"ottla {command}")

    words = shlex.split(command)
    assert run([*words[:2], "--yes", *words[2:]]) == 0
    assert admin.fetch_group_offsets(group) == before | {lossy: before[lossy]._replace(offset=2)}


@pytest.mark.parametrize(
    ("target", "skipped", "deleted"),
    [("--shift-by=0", 2, 2), ("--to=start", 2, 2), ("--to=end", 8, 2), ("--to=end --partition=1", 4, 0)],
)
def test_the_preview_of_a_reset_counts_the_deleted_offsets(
    kafka: Kafka, admin: Admin, capsys: pytest.CaptureFixture[str], target: str, skipped: int, deleted: int
) -> None:
    topic = kafka.topic(2)
    for partition in (0, 1):
        kafka.produce(topic, *[b"x"] * 5, partition=partition)
    admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 1, TopicPartition(topic, 1): 1})
    admin.delete_records({TopicPartition(topic, 0): 3, TopicPartition(topic, 1): 1})

    run(["groups", "reset-offsets", topic, *target.split(), "--dry-run", "--json", kafka.bootstrap])
    preview = json.loads(capsys.readouterr().out)
    assert preview["skipped"] == skipped
    warning = f"{deleted} of the skipped offsets were deleted before the group read them."
    assert preview["warnings"] == ([warning] if deleted else [])
