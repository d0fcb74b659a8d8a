"""Reads that never wait for the disk work alike in all builds of Python."""

import errno
import importlib.util
import os
from pathlib import Path

import pytest

from ottla.server.runtime.disk import nowait

_POSITION = 2**32 + 1


@pytest.fixture(params=["this build", "a build without the flag"])
def read(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> nowait.Read:
    if request.param != "this build":
        monkeypatch.delattr(os, "RWF_NOWAIT", raising=False)
    assert nowait.__spec__ is not None
    assert nowait.__spec__.loader is not None
    module = importlib.util.module_from_spec(nowait.__spec__)
    nowait.__spec__.loader.exec_module(module)
    found: nowait.Read = module.read_nowait
    return found


def test_written_bytes_are_read_at_any_position(read: nowait.Read, tmp_path: Path) -> None:
    with (tmp_path / "log").open("w+b") as file:
        os.pwrite(file.fileno(), b"records", _POSITION)
        target = memoryview(bytearray(10))
        try:
            count = read(file.fileno(), target[1:], _POSITION)
        except OSError as error:
            if error.errno in (errno.EOPNOTSUPP, errno.EAGAIN):
                pytest.skip("this file system can't tell what is cached")
            raise
        assert (count, bytes(target[1:8])) == (7, b"records")
        assert read(file.fileno(), target[:0], _POSITION) == 0


def test_an_error_of_the_system_is_raised(read: nowait.Read) -> None:
    with pytest.raises(OSError, match=r"Bad file descriptor|not supported"):
        read(-1, memoryview(bytearray(1)), 0)
