"""Run the tests for every command with the commands on Windows, and the nodes and workers on Linux."""

import json
import shlex
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from subprocess import Popen
from typing import Any

import pytest

from ottla.cli.catalogue import UNIX_COMMANDS
from ottla.testing import Kafka
from tests.cli.every_command import test_every_command
from tests.cli.every_command.terminal import Terminal
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_for_output
from tests.system.windows.wine import INSIDE, Wine

pytestmark = [pytest.mark.slow, pytest.mark.needs("wine")]
kafka = test_every_command.kafka
globals().update({name: test for name, test in vars(test_every_command).items() if name.startswith("test_")})
SHELL_LOG = Path("shell.out")
TEXT = "Muñoz → 病院"
"""The code page cp1252 lacks some of these characters."""


@dataclass(kw_only=True)
class WindowsTerminal(Terminal):
    wine: Wine
    shell: "Popen[bytes]"

    def _execute(self, words: list[str], stdin: str) -> int:
        if words[0] in UNIX_COMMANDS or "kafka.tools.StorageTool" in words:
            return super()._execute(words, stdin)
        if stdin:
            done = self.wine.run("-m", "ottla", *words, stdin=stdin)
            code, out, err = done.returncode, done.stdout, done.stderr
        else:
            code, out, err = self._ask_shell(words)
        assert "Traceback" not in err, err
        sys.stdout.write(out)
        sys.stderr.write(err)
        return code

    def _ask_shell(self, words: list[str]) -> Any:
        assert self.shell.stdin is not None
        start = SHELL_LOG.stat().st_size
        self.shell.stdin.write(f"{json.dumps(words)}\n".encode())
        wait_for_output(self.shell, SHELL_LOG, '"]\r\n', start=start, timeout_s=300)
        return json.loads(SHELL_LOG.read_bytes()[start:])

    def _start(self, words: list[str], ready: str) -> None:
        if words[0] not in ("console", "registry"):
            super()._start(words, ready)
            return
        log = Path(f"{words[0]}.out").absolute()
        process = self.cleanup.enter_context(self.wine.started("-m", "ottla", *words, log=log))
        wait_for_output(process, log, ready, timeout_s=300)
        self.cleanup.callback(stop_with_ctrl_c, process, log)


def stop_with_ctrl_c(process: "Popen[bytes]", log: Path) -> None:
    process.send_signal(signal.SIGINT)
    assert process.wait(60) == 0, log.read_text()
    assert "Traceback" not in log.read_text()


@pytest.fixture
def terminal(
    wine: Wine,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
    restart_time_limit: Callable[[], None],
) -> Iterator[Terminal]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    [port] = free_ports(1)
    with ExitStack() as cleanup:
        variables = {"PORT": str(port), "URL": f"http://localhost:{port}"}
        shell = cleanup.enter_context(wine.started(INSIDE / "shell.py", log=SHELL_LOG))
        yield WindowsTerminal(capfd, cleanup, restart_time_limit, variables, wine=wine, shell=shell)


@pytest.mark.parametrize("writer", ["produce notes", "console-producer --topic notes"])
def test_pipes_carry_utf_8(writer: str, wine: Wine, kafka: Kafka) -> None:
    server = f"--bootstrap-server={kafka.bootstrap}"
    wine.output("-m", "ottla", "topics", "create", "notes", server)
    wine.output("-m", "ottla", *writer.split(), server, stdin=f"{TEXT}\r\n")
    assert [record.value for record in kafka.read("notes")] == [TEXT.encode()]
    assert TEXT in wine.output("-m", "ottla", "tail", "notes", "--no-follow", server)


@pytest.mark.parametrize(
    ("line", "prints"),
    [
        ("tail $TOPIC", "hello"),
        ("console-consumer --topic $TOPIC --from-beginning", "hello"),
        ("verifiable-consumer --topic $TOPIC --group-id a", "records_consumed"),
    ],
)
def test_ctrl_c_ends_a_command_that_follows_a_topic(line: str, prints: str, wine: Wine, kafka: Kafka) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"hello")
    words = [*shlex.split(line.replace("$TOPIC", topic)), f"--bootstrap-server={kafka.bootstrap}"]
    with wine.started("-m", "ottla", *words, log=Path("out")) as process:
        wait_for_output(process, Path("out"), prints)
        stop_with_ctrl_c(process, Path("out"))
