"""Run command lines one after the other, and check what each prints."""

import json
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from string import Template
from typing import NamedTuple
from urllib.request import ProxyHandler, build_opener

import pytest

from ottla.cli.main import run
from tests.support.nodes.start_command import environment, stop
from tests.support.thread_dumps import expect_thread_dump
from tests.support.waiting import wait_for_output, wait_until

_OTTLA = [sys.executable, "-m", "ottla"]


class Step(NamedTuple):
    """The arguments of `ottla`, and the expected result.

    A line with `[--json]` runs without and with that option. A line that ends in `&` is a service: it runs
    until the end of the test, and must then shut down cleanly. It must also survive a thread dump.
    """

    line: str
    prints: str
    """A regular expression, or plain text for a service. Named groups become variables, like `$NAME`."""
    code: int = 0
    stdin: str = ""
    waits: bool = False
    """Whether to repeat the command until it has the result, because the result follows an earlier step."""

    def lines(self) -> Iterator[str]:
        yield self.line.replace("[--json]", "")
        if "[--json]" in self.line:
            yield self.line.replace("[--json]", "--json")


@dataclass
class Terminal:
    """Runs commands in the current directory. Only services and readers of standard input get a process."""

    capture: pytest.CaptureFixture[str]
    cleanup: ExitStack
    restart_time_limit: Callable[[], None]
    variables: dict[str, str] = field(default_factory=dict)
    services: list["subprocess.Popen[str]"] = field(default_factory=list)

    def write(self, name: str, text: str) -> None:
        """Write a file, with its variables replaced."""
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(self._expand(text))

    def get(self, url: str) -> str:
        with build_opener(ProxyHandler({})).open(self._expand(url), timeout=60) as response:
            return str(response.read().decode())

    def run(self, steps: list[Step]) -> None:
        for step in steps:
            for line in step.lines():
                self.restart_time_limit()
                self._run_step(shlex.split(self._expand(line)), step)

    def stop_services(self) -> None:
        for service in reversed(self.services):
            assert stop(service) == 0, service.args

    def _expand(self, text: str) -> str:
        return Template(text).substitute(self.variables)

    def _run_step(self, words: list[str], step: Step) -> None:
        if words[-1] == "&":
            self._start(words[:-1], step.prints)
        elif step.waits:
            wait_until(lambda: self._mismatch(words, step), step.line, equals="", interval_s=0.1)
        elif mismatch := self._mismatch(words, step):
            pytest.fail(mismatch)

    def _start(self, words: list[str], ready: str) -> None:
        output = Path(f"service-{len(self.services)}.out")
        with output.open("w") as file:
            process = subprocess.Popen(
                [*_OTTLA, *words], stdout=file, stderr=file, text=True, env=environment()
            )
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)
        self.services.append(process)
        wait_for_output(process, output, ready, timeout_s=300)
        expect_thread_dump(process.pid, output.read_text)

    def _execute(self, words: list[str], stdin: str) -> int:
        if not stdin:
            return run(words)
        return subprocess.run([*_OTTLA, *words], input=stdin, text=True, env=environment()).returncode

    def _mismatch(self, words: list[str], step: Step) -> str:
        """Run a command. Return how its result differs from the expected one, or an empty string."""
        code = self._execute(words, step.stdin)
        out, err = self.capture.readouterr()
        found = re.search(step.prints, out + err, re.DOTALL)
        if code != step.code or not found:
            expected = f"the exit code {step.code} and {step.prints!r}"
            return f"`ottla {shlex.join(words)}`: expected {expected}, got {code} and:\n{out}{err}"
        if "--json" in words and (out or code != 1):  # a failure is reported on standard error
            _check_json(out)
        self.variables |= found.groupdict()
        return ""


def _check_json(text: str) -> None:
    """Raise ValueError unless the text is one or more JSON documents."""
    _, end = json.JSONDecoder().raw_decode(text)
    if rest := text[end:].strip():
        _check_json(rest)
