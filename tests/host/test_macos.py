"""Ottla doesn't depend on Linux-only features. On other systems, these tests emulate macOS."""

import errno
import fcntl
import os
import re
import resource
import subprocess
import sys
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.host.system_calls import full_sync, peak_memory_bytes
from tests.support.nodes.ottla_node import ottla_node
from tests.support.paths import ROOT

LIKE_MACOS = Path(__file__).parent / "like_macos"
ONLY_LINUX = re.compile(
    r"""["']/(proc|sys|dev/shm)\b|\bos\.(fsync|fdatasync|posix_f|sched_|pidfd|O_TMPFILE|RWF_)|ru_maxrss"""
    r"|memfd_create|POLLRDHUP|TCP_(KEEPIDLE|CORK|QUICKACK|USER_TIMEOUT)|select\.epoll|prctl|libc\.so"
)


def test_nodes_clients_and_streams_run_without_linux_specific_apis_or_paths(tmp_path: Path) -> None:
    variables = {"PYTHONPATH": f"{LIKE_MACOS}:{ROOT / 'src'}", "OTTLA_CONTAINER": uuid4().hex[:8]}

    def python(*arguments: str | Path) -> str:
        command = [sys.executable, *arguments]
        done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=90)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    assert (
        python("-c", "import os; print(os.path.exists('/proc/self'), hasattr(os, 'pipe2'))") == "False False"
    )
    with ottla_node(tmp_path, environment=variables) as node:
        counts = python(LIKE_MACOS / "word_count.py", node.bootstrap, tmp_path / "state")
        assert counts == str({"to": 2, "be": 2, "or": 1, "not": 1})
        node.kill()  # the next start recovers the logs, and finds the file of the health socket
        node.start()
        assert python("-m", "ottla", "health") == "healthy"
        node.stop()
    assert "Traceback" not in node.output.read_text()


def test_only_the_host_package_uses_linux_specific_apis_and_paths() -> None:
    files = (ROOT / "src/ottla").rglob("*.py")
    users = {file for file in files if ONLY_LINUX.search(file.read_text())}
    assert {file.parent for file in users} == {ROOT / "src/ottla/host"}, users


@pytest.mark.parametrize(("platform", "unit_bytes"), [("linux", 1024), ("darwin", 1)])
def test_peak_memory_is_converted_from_the_platform_unit(
    platform: str, unit_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", platform)
        patch.setattr(resource, "getrusage", lambda _: resource.struct_rusage([7] * 16))
        assert peak_memory_bytes() == 7 * unit_bytes


def fail_full_syncs(code: int, monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Let F_FULLFSYNC fail with this errno. Returns the descriptors that `fsync` gets from now on."""

    def fail(*_: int) -> None:
        raise OSError(code, os.strerror(code))

    synced: list[int] = []
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", fail)
    monkeypatch.setattr(os, "fsync", synced.append)
    return synced


def test_full_fsync_falls_back_to_fsync_where_it_is_unsupported(monkeypatch: pytest.MonkeyPatch) -> None:
    synced = fail_full_syncs(errno.ENOTSUP, monkeypatch)
    full_sync(7)
    assert synced == [7]


def test_a_disk_error_during_a_full_fsync_is_raised(monkeypatch: pytest.MonkeyPatch) -> None:
    fail_full_syncs(errno.EIO, monkeypatch)
    with pytest.raises(OSError, match="Input/output error"):
        full_sync(7)
