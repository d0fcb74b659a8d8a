"""Tests that a checkout is byte-for-byte identical on every system."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.paths import ROOT


@pytest.mark.needs("git")
@pytest.mark.parametrize(
    ("path", "content"),
    [("deploy/docker/run", b"one\ntwo\n"), ("tests/cli/kafka/data/0.log", b"one\r\ntwo\n")],
)
def test_git_for_windows_keeps_the_line_endings(path: str, content: bytes, tmp_path: Path) -> None:
    shutil.copy(ROOT / ".gitattributes", tmp_path)
    (tmp_path / path).parent.mkdir(parents=True)
    (tmp_path / path).write_bytes(content)
    for command in ("init", "add .", "checkout-index --all --prefix=clone/"):
        subprocess.run(["git", "-c", "core.autocrlf=true", *command.split()], cwd=tmp_path, check=True)
    assert (tmp_path / "clone" / path).read_bytes() == content
