"""Tests for offset changes made at the wrong time or for the wrong partitions."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from ottla.testing import Kafka
from tests.system.connect.worker_process import WorkerProcess, distributed


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("files")


@pytest.fixture(scope="module")
def worker(files: Path, kafka: Kafka) -> Iterator[WorkerProcess]:
    impatient = {"task.shutdown.graceful.timeout.ms": "1000"}
    with WorkerProcess(files, kafka.bootstrap, distributed(uuid4().hex) | impatient) as process:
        yield process.start()


def sink_offset(topic: str, partition: int, offset: int | None) -> dict[str, Any]:
    return {
        "partition": {"kafka_topic": topic, "kafka_partition": partition},
        "offset": None if offset is None else {"kafka_offset": offset},
    }


def stopped_sink(worker: WorkerProcess, files: Path, topic: str) -> str:
    config = {"connector.class": "FileStreamSink", "topics": topic, "file": str(files / topic)}
    worker.request("POST", "/connectors", {"name": topic, "config": config, "initial_state": "STOPPED"})
    return f"/connectors/{topic}/offsets"


def test_a_failed_creation_leaves_no_initial_state(worker: WorkerProcess, files: Path) -> None:
    config = {"connector.class": "FileStreamSink", "topics": "t", "file": str(files / "large")}
    body: dict[str, Any] = {"name": "large", "config": config | {"x": ""}, "initial_state": "STOPPED"}
    body["config"]["x"] = "x" * (2**20 - len(json.dumps(body)))
    assert worker.request("POST", "/connectors", body)[0] == 500
    assert worker.request("POST", "/connectors", {"name": "large", "config": config})[0] == 201
    assert "must be in the STOPPED state" in worker.request("DELETE", "/connectors/large/offsets")[1]
    worker.request("DELETE", "/connectors/large")


def test_a_request_with_an_unknown_partition_does_not_change_any_offsets(
    worker: WorkerProcess, files: Path, kafka: Kafka
) -> None:
    path = stopped_sink(worker, files, topic := kafka.topic(1))
    for wrong in (sink_offset(topic, 9, 1), sink_offset("missing", 0, None), sink_offset("", 0, 1)):
        assert worker.request("PATCH", path, {"offsets": [sink_offset(topic, 0, 1), wrong]})[0] == 400
    assert worker.request("GET", path)[1] == {"offsets": []}


def test_offsets_cannot_be_changed_while_the_group_has_members(
    worker: WorkerProcess, files: Path, kafka: Kafka
) -> None:
    path = stopped_sink(worker, files, topic := kafka.topic(1))
    kafka.produce(topic, b"a")
    group = f"connect-{topic}"
    worker.put("member", "FileStreamSink", topics=topic, file=files / "out", consumer_override_group_id=group)
    worker.expect(lambda: worker.request("GET", path)[1]["offsets"])
    for method, body in (("DELETE", None), ("PATCH", {"offsets": [sink_offset(topic, 0, 0)]})):
        status, text = worker.request(method, path, body)
        assert (status, "still has members" in text) == (409, True)
