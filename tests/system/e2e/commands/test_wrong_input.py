"""Tests that Ottla's versions of Kafka's tools reject invalid input immediately with a clear error."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.testing import Kafka, broker


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def short_timeout(tmp_path: Path) -> str:
    """A file of client properties with a short timeout."""
    path = tmp_path / "client.properties"
    path.write_text("default.api.timeout.ms=500\n")
    return str(path)


def reset_from(plan: Path, kafka: Kafka) -> int:
    arguments = ["--bootstrap-server", kafka.bootstrap, "--timeout", "500", "--group", "readers"]
    return run(["consumer-groups", *arguments, "--reset-offsets", "--from-file", str(plan), "--dry-run"])


def test_an_invalid_topic_in_a_reset_plan_is_rejected(
    kafka: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    plan = tmp_path / "plan.csv"
    plan.write_text("bad topic,0,1\n")
    reset_from(plan, kafka)
    assert "due to invalid topic `bad topic`" in capsys.readouterr().out


def test_a_reset_plan_may_start_with_a_byte_order_mark(
    kafka: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"1", b"2")
    plan = tmp_path / "plan.csv"
    plan.write_text(f"{topic},0,1\n", encoding="utf-8-sig")
    reset_from(plan, kafka)
    assert capsys.readouterr().out.split()[-4:] == ["readers", topic, "0", "1"]


def test_the_error_for_a_missing_reset_plan_names_the_file_and_says_what_to_do(
    kafka: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    missing = tmp_path / "plan.csv"
    reset_from(missing, kafka)
    output = capsys.readouterr().out
    assert f"Can't read the file {missing}: No such file or directory." in output
    assert "--from-file needs a plan created by --reset-offsets with --export." in output


def test_records_in_valid_topics_are_deleted_despite_an_invalid_topic(
    kafka: Kafka, tmp_path: Path, short_timeout: str, capsys: pytest.CaptureFixture[str]
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"1", b"2")
    offsets = [{"topic": name, "partition": 0, "offset": 1} for name in ("bad topic", topic)]
    path = tmp_path / "offsets.json"
    path.write_text(json.dumps({"partitions": offsets}))
    arguments = ["--bootstrap-server", kafka.bootstrap, "--offset-json-file", str(path)]
    run(["delete-records", *arguments, "--command-config", short_timeout])
    output = capsys.readouterr().out
    assert f"partition: {topic}-0\tlow_watermark: 1" in output
    assert "due to invalid topic `bad topic`" in output


def test_a_consumer_of_an_invalid_topic_stops_cleanly(
    kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    arguments = ["--bootstrap-server", kafka.bootstrap, "--topic", "bad topic", "--group-id", "readers"]
    assert run(["verifiable-consumer", *arguments]) == 0
    output = capsys.readouterr()
    assert "Invalid topics: [bad topic]" in output.err
    assert "shutdown_complete" in output.out


@pytest.mark.parametrize("place", ["missing", "."])
def test_the_error_names_an_unreadable_client_properties_file(
    place: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = str(tmp_path / place)
    assert run(["topics", "--command-config", path]) == 1
    assert f"Can't read the file {path}: " in capsys.readouterr().err
