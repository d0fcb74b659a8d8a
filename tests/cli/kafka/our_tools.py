"""Run Ottla's tools, in this process if they read no standard input, otherwise in a subprocess."""

import io
import os
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout

from ottla.cli.main import run
from tests.cli.kafka.masks import masked
from tests.cli.kafka.transcript import TOOLS, Output
from tests.support.paths import ROOT


def output_of(arguments: list[str], stdin: list[str], variables: dict[str, str]) -> Output:
    """Run a command to its end and return its masked output."""
    command = [TOOLS[arguments[0]].command, *arguments[1:]]
    out, err, code = _run_in_subprocess(command, stdin) if stdin else _run_in_this_process(command)
    return Output(masked(out, variables), masked(err, variables), code)


def start(arguments: list[str]) -> "subprocess.Popen[bytes]":
    """Start a command in the background."""
    command = [TOOLS[arguments[0]].command, *arguments[1:]]
    return subprocess.Popen(
        [sys.executable, "-m", "ottla", *command],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env=_environment(),
    )


def _run_in_this_process(command: list[str]) -> tuple[str, str, int]:
    out, err = (io.TextIOWrapper(io.BytesIO(), encoding="utf-8", newline="") for _ in range(2))
    with redirect_stdout(out), redirect_stderr(err):
        code = run(command)
    return _text_of(out), _text_of(err), code


def _run_in_subprocess(command: list[str], stdin: list[str]) -> tuple[str, str, int]:
    completed = subprocess.run(
        [sys.executable, "-m", "ottla", *command],
        input="".join(f"{line}\n" for line in stdin),
        capture_output=True,
        text=True,
        timeout=60,
        env=_environment(),
    )
    return completed.stdout, completed.stderr, completed.returncode


def _text_of(stream: io.TextIOWrapper) -> str:
    stream.flush()
    buffer = stream.buffer
    assert isinstance(buffer, io.BytesIO), "the stream writes to a BytesIO"
    return buffer.getvalue().decode()


def _environment() -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": str(ROOT / "src")}
