"""The health check of the image, for a container that runs a worker."""

import signal
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.cli.commands.health import check_worker, running_workers
from ottla.client.blocking import Admin
from ottla.testing import Kafka
from tests.system.connect.worker_process import WorkerProcess, distributed


def test_a_worker_is_healthy_while_it_has_its_topics(tmp_path: Path, kafka: Kafka) -> None:
    group = uuid4().hex
    with (
        WorkerProcess(tmp_path, kafka.bootstrap, distributed(group)).start() as worker,
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
    ):
        found = running_workers()[worker.process.pid]
        for topic in (f"{group}-offset", f"{group}-status"):
            worker.expect(lambda: check_worker(*found), equals=0)
            admin.delete_topics([topic])
            worker.expect(lambda: check_worker(*found), equals=1)
            assert f"The topic {topic} does not exist. Create it again" in worker.log
            admin.create_topic(topic, 2, 1, configs={"cleanup.policy": "compact"})


def test_a_worker_that_has_ended_is_unhealthy(
    tmp_path: Path, kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    with WorkerProcess(tmp_path, kafka.bootstrap, {"offset.storage.file.filename": "o"}).start() as worker:
        found = running_workers()[worker.process.pid]
        worker.stop(signal.SIGKILL)
        assert check_worker(*found) == 1
        assert capsys.readouterr().err == f"unhealthy: {worker.url} does not respond: Connection refused.\n"
