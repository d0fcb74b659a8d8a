"""Tests that a single real worker moves records and survives whatever its connectors do."""

import signal
from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.testing import Kafka
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed, lines_of

IMPATIENT = {
    "task.stuck.timeout.ms": "2000",
    "task.memory.max.bytes": "200000000",
    "task.restart.backoff.max.ms": "1000",
    "task.shutdown.graceful.timeout.ms": "1000",
}


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("files")


@pytest.fixture(scope="module")
def worker(files: Path, kafka: Kafka) -> Iterator[WorkerProcess]:
    with WorkerProcess(files, kafka.bootstrap, distributed(uuid4().hex) | IMPATIENT) as process:
        yield process.start()


def copy(worker: WorkerProcess, files: Path, topic: str) -> tuple[Path, Path]:
    source, sink = files / f"{topic}.in", files / f"{topic}.out"
    worker.put(f"{topic}-in", "FileStreamSource", file=source, topic=topic)
    worker.put(f"{topic}-out", "FileStreamSink", file=sink, topics=topic)
    return source, sink


def is_alive(pid: int) -> bool:
    try:
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return False


def test_lines_are_copied_from_file_to_file(worker: WorkerProcess, files: Path, kafka: Kafka) -> None:
    source, sink = copy(worker, files, kafka.topic())
    source.write_text("one\ntwo\n")
    worker.expect(lambda: lines_of(sink), equals=["one", "two"])


class WorkerWithFullOutput(WorkerProcess):
    def command(self, files: list[str]) -> list[str]:
        return ["sh", "-c", 'exec "$@" >/dev/full', "sh", *super().command(files)]


def test_a_worker_starts_tasks_even_when_it_cannot_write_to_its_output(kafka: Kafka, tmp_path: Path) -> None:
    with WorkerWithFullOutput(tmp_path, kafka.bootstrap, distributed(uuid4().hex)) as worker:
        source, sink = copy(worker.start(), tmp_path, kafka.topic())
        source.write_text("one\n")
        worker.expect(lambda: lines_of(sink), equals=["one"])
        assert (worker.stop(), worker.log) == (0, "")


@pytest.mark.parametrize(
    ("illness", "trace"),
    [
        ("raises", "ValueError (ill.py, line"),
        ("exits", "SystemExit"),
        ("vanishes", "exited with code 3"),
        ("forks", "exited with code 4"),
        ("crashes", "signal 11"),
        ("leaks", "more memory than task.memory.max.bytes"),
    ],
)
def test_a_failed_task_reports_the_cause_and_restarts(
    illness: str, trace: str, worker: WorkerProcess, files: Path
) -> None:
    (symptom := files / illness).touch()
    worker.put(illness, "ill.Ill", illness=illness, symptom=symptom)
    worker.expect(lambda: trace in worker.trace(illness))
    symptom.unlink()
    worker.expect(lambda: [task["state"] for task in worker.tasks(illness)], equals=["RUNNING"])
    worker.request("DELETE", f"/connectors/{illness}")
    assert "the pulse of ana" not in worker.log


def test_a_stuck_task_is_reported_and_can_be_deleted_without_affecting_other_tasks(
    worker: WorkerProcess, files: Path, kafka: Kafka
) -> None:
    before = set(worker.descendants())
    (files / "blocks").touch()
    worker.put("blocks", "ill.Ill", illness="blocks", symptom=files / "blocks")
    worker.expect(lambda: "its event loop is blocked" in worker.trace("blocks"))
    blocked = [
        pid
        for pid in set(worker.descendants()) - before
        if b"sleep" in Path(f"/proc/{pid}/cmdline").read_bytes()
    ]
    source, sink = copy(worker, files, kafka.topic())
    source.write_text("one\n")
    worker.expect(lambda: lines_of(sink), equals=["one"])
    worker.request("DELETE", "/connectors/blocks")
    worker.expect(lambda: [is_alive(pid) for pid in blocked], equals=[False])


def test_a_killed_worker_leaves_no_process_behind(tmp_path: Path, kafka: Kafka) -> None:
    (tmp_path / "blocks").touch()
    properties = {"offset.storage.file.filename": "offsets"} | IMPATIENT
    with WorkerProcess(tmp_path, kafka.bootstrap, properties).start() as own:
        own.put("blocks", "ill.Ill", illness="blocks", symptom=tmp_path / "blocks")
        own.expect(lambda: own.trace("blocks"))
        processes = own.descendants()
        own.stop(signal.SIGKILL)
    wait_until(lambda: not any(map(is_alive, processes)))


def test_a_standalone_worker_resumes_where_it_left_off(tmp_path: Path, kafka: Kafka) -> None:
    topic, connector = kafka.topic(), tmp_path / "source.properties"
    connector.write_text(f"name=in\nconnector.class=FileStreamSource\nfile=test.txt\ntopic={topic}\n")
    properties = {
        "offset.storage.file.filename": "offsets",
        "offset.flush.interval.ms": "60000",
        "allowed.paths": "",
    }
    with WorkerProcess(tmp_path, kafka.bootstrap, properties) as own:
        for count, text in enumerate(["one\n", "one\ntwo\n"], 1):
            (tmp_path / "test.txt").write_text(text)
            own.start([connector])
            values = [record.value for record in kafka.read(topic, count, timeout_ms=120_000)]
            assert own.stop() == 0
    assert values == [b"one", b"two"]


def test_a_worker_rejects_a_config_topic_with_multiple_partitions(tmp_path: Path, kafka: Kafka) -> None:
    properties = distributed(uuid4().hex) | {"config.storage.topic": kafka.topic(3, cleanup_policy="compact")}
    with WorkerProcess(tmp_path, kafka.bootstrap, properties).launch() as own:
        assert own.process.wait(60) == 1
    assert "is required to have a single partition" in own.log
    assert "Traceback" not in own.log
