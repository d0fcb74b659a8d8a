"""Tests that `kill -3` prints a thread dump. `tests/cli/every_command` also sends this signal to each service
that it starts."""

import os
import signal
import sys
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.testing import broker
from tests.support.nodes.start_command import started, stop
from tests.support.thread_dumps import expect_thread_dump
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess


@pytest.mark.skipif(sys.platform != "linux", reason="finds the child processes in /proc")
def test_a_connect_worker_and_all_its_children_survive_a_thread_dump(tmp_path: Path) -> None:
    lines = tmp_path / "lines.txt"
    lines.write_text("one\n")
    connector = tmp_path / "lines.properties"
    connector.write_text(f"name=lines\nconnector.class=FileStreamSource\nfile={lines}\ntopic=lines\n")
    settings = {"offset.storage.file.filename": str(tmp_path / "offsets")}
    with broker() as kafka, WorkerProcess(tmp_path, kafka.bootstrap, settings) as worker:
        worker.start([connector])
        wait_until(lambda: worker.request("GET", "/connectors/lines/offsets")[1].get("offsets"))
        processes = [worker.process.pid, *worker.descendants()]
        for pid in processes:
            if b"resource_tracker" not in Path(f"/proc/{pid}/cmdline").read_bytes():
                expect_thread_dump(pid, lambda: worker.log)
            else:  # Python's own helper only has to survive
                os.kill(pid, signal.SIGQUIT)
        assert all(Path(f"/proc/{pid}/cmdline").read_bytes() for pid in processes), (
            "a zombie has no command line"
        )
        assert worker.stop() == 0


def test_a_continuous_backup_survives_a_thread_dump(tmp_path: Path) -> None:
    key = str(tmp_path / "key")
    assert run(["backup", "key", key]) == 0
    with broker() as kafka:
        arguments = ["run", "copies", kafka.bootstrap, "--key-file", key, "--follow"]
        with started(arguments, tmp_path, command="backup", until="Following") as process:
            expect_thread_dump(process.pid, (tmp_path / "out").read_text)
            assert stop(process) == 0


def test_a_test_broker_leaves_sigquit_to_the_application() -> None:
    before = signal.getsignal(signal.SIGQUIT)
    with broker():
        assert signal.getsignal(signal.SIGQUIT) is before
