"""Tests for the image's health check in a container that runs a worker."""

import signal
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin
from ottla.testing import Kafka
from tests.system.connect.worker_process import WorkerProcess, distributed


@pytest.fixture(autouse=True)
def _container(kafka: Kafka, monkeypatch: pytest.MonkeyPatch) -> None:
    """Processes that start after the broker share a container."""
    monkeypatch.setenv("OTTLA_CONTAINER", uuid4().hex)


def test_a_worker_is_healthy_while_its_topics_exist(tmp_path: Path, kafka: Kafka) -> None:
    group = uuid4().hex
    with (
        WorkerProcess(tmp_path, kafka.bootstrap, distributed(group)).start() as worker,
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
    ):
        for topic in (f"{group}-offset", f"{group}-status"):
            worker.expect(lambda: run(["health"]), equals=0)
            admin.delete_topics([topic])
            worker.expect(lambda: run(["health"]), equals=1)
            assert f"The topic {topic} does not exist. Recreate it" in worker.log
            admin.create_topic(topic, 2, 1, configs={"cleanup.policy": "compact"})


def test_a_worker_that_has_exited_is_unhealthy(tmp_path: Path, kafka: Kafka) -> None:
    with WorkerProcess(tmp_path, kafka.bootstrap, {"offset.storage.file.filename": "o"}).start() as worker:
        worker.stop(signal.SIGKILL)
        assert run(["health"]) == 1


def test_a_worker_waits_for_a_cluster_that_has_too_few_brokers(tmp_path: Path, kafka: Kafka) -> None:
    group = uuid4().hex
    with (
        WorkerProcess(tmp_path, kafka.bootstrap, distributed(group, replicas=3)).launch() as worker,
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
    ):
        worker.expect(lambda: "Waiting for the cluster" in worker.log)
        assert run(["health"]) == 1
        for kind in ("config", "offset", "status"):
            admin.create_topic(f"{group}-{kind}", 1, 1, configs={"cleanup.policy": "compact"})
        worker.expect(lambda: run(["health"]), equals=0)
