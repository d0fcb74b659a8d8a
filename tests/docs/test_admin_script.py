"""Tests that the Docker setup's `./ottla` asks Compose for a terminal only when it has one to pass on."""

import os
import pty
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import ROOT

_DOCKER = """#!/bin/sh
# Like Compose 2.26, which allocates a terminal if its output is one, whatever its input is.
case " $* " in
  *" -T "*) has_terminal=no ;;
  *) if [ -t 1 ]; then has_terminal=yes; else has_terminal=no; fi ;;
esac
if [ $has_terminal = yes ] && [ ! -t 0 ]; then echo "the input device is not a TTY" >&2; exit 1; fi
echo "terminal: $has_terminal" >&2
[ -t 0 ] || cat >&2
"""


@pytest.fixture
def terminal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[int]:
    """A terminal's descriptor, with a stand-in for `docker` on the PATH."""
    (tmp_path / "docker").write_text(_DOCKER)
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)

    controller, device = pty.openpty()
    yield device
    os.close(device)
    os.close(controller)


def run(commands: str, terminal: int) -> str:
    """Run commands in a terminal, and return what the stand-in reports."""
    return subprocess.run(
        ["sh", "-c", commands],
        cwd=ROOT / "deploy/production",
        stdin=terminal,
        stdout=terminal,
        stderr=subprocess.PIPE,
        text=True,
    ).stderr


def test_a_password_can_be_piped_in_a_terminal(terminal: int) -> None:
    assert run("echo change-me | ./ottla users create ward", terminal) == "terminal: no\nchange-me\n"


def test_a_command_can_prompt_in_a_terminal(terminal: int) -> None:
    assert run("./ottla users create ward", terminal) == "terminal: yes\n"


def test_redirected_output_does_not_pass_through_a_terminal(terminal: int) -> None:
    assert run("./ottla export > /dev/null", terminal) == "terminal: no\n"
