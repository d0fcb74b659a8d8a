"""Tests that each pair of programs in docs/clients/migration.md produces the same results."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Consumer
from ottla.testing import Kafka, broker
from tests.docs.page import blocks
from tests.support.paths import FRAMEWORKS, ROOT

PAGE = ROOT / "docs/clients/migration.md"
PROGRAMS = {block.note.removeprefix("saved as "): block.text for block in blocks(PAGE)}
TIMEOUT_S = 120
before_and_after = pytest.mark.parametrize(
    ("version", "python"),
    [
        pytest.param(
            "before",
            str(FRAMEWORKS / "bin/python"),
            marks=[pytest.mark.slow, pytest.mark.needs("frameworks")],
        ),
        ("after", sys.executable),
    ],
    ids=["before", "after"],
)


@contextmanager
def running(python: str, name: str, kafka: Kafka, directory: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Run one of the page's programs against `kafka`."""
    (directory / name).write_text(PROGRAMS[name].replace("localhost:9092", kafka.bootstrap))
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "src")}
    with subprocess.Popen([python, name], cwd=directory, env=environment) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize("version", ["before", "after"])
@pytest.mark.parametrize("library", ["aiokafka", "confluent"])
def test_a_client_example_prints_and_commits_its_order(
    library: str, version: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    partition = TopicPartition("orders", 0)
    with broker() as kafka:
        with running(sys.executable, f"{library}_{version}.py", kafka, tmp_path) as process:
            assert process.wait(TIMEOUT_S) == 0
        with Consumer((), bootstrap_servers=kafka.bootstrap, group_id="laboratory") as consumer:
            assert consumer.committed([partition]) == {partition: 1}
    assert capfd.readouterr().out == "ana glucose\n"


@before_and_after
def test_the_faststream_example_publishes_a_label(version: str, python: str, tmp_path: Path) -> None:
    with broker() as kafka:
        kafka.produce("lab-orders", b'{"patient": "ana", "test": "glucose"}')
        with running(python, f"faststream_{version}.py", kafka, tmp_path):
            [label] = kafka.read("labels", 1, timeout_ms=1000 * TIMEOUT_S)
    assert json.loads(label.value or b"") == {"text": "ana: glucose"}


@before_and_after
def test_the_quix_example_counts_high_pulses_by_patient(version: str, python: str, tmp_path: Path) -> None:
    with broker() as kafka:
        for patient, pulse in (b"ana", 120), (b"ana", 70), (b"luis", 110), (b"ana", 130):
            kafka.produce("pulses", json.dumps({"per_minute": pulse}).encode(), key=patient)
        with running(python, f"quix_{version}.py", kafka, tmp_path):
            totals = kafka.read("high-pulse-totals", 3, timeout_ms=1000 * TIMEOUT_S)
    assert [(record.key, json.loads(record.value or b"")) for record in totals] == [
        (b"ana", {"total": 1}),
        (b"luis", {"total": 1}),
        (b"ana", {"total": 2}),
    ]
