"""Non-blocking disk reads behave the same in all Python builds."""

import errno
import importlib.util
import os
from pathlib import Path

import pytest

from ottla.host import system_calls

_POSITION = 2**32 + 1


@pytest.fixture(params=["this build", "a build without the flag"])
def read(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> system_calls.Read:
    if request.param != "this build":
        monkeypatch.delattr(os, "RWF_NOWAIT", raising=False)
    assert system_calls.__spec__ is not None
    assert system_calls.__spec__.loader is not None
    module = importlib.util.module_from_spec(system_calls.__spec__)
    system_calls.__spec__.loader.exec_module(module)
    found: system_calls.Read = module.read_nowait
    return found


def test_written_bytes_can_be_read_at_any_position(read: system_calls.Read, tmp_path: Path) -> None:
    with (tmp_path / "log").open("w+b") as file:
        os.pwrite(file.fileno(), b"records", _POSITION)
        target = memoryview(bytearray(10))
        try:
            count = read(file.fileno(), target[1:], _POSITION)
        except OSError as error:
            if error.errno in (errno.EOPNOTSUPP, errno.ENOSYS, errno.EAGAIN):
                pytest.skip("this file system can't tell what is cached")
            raise
        assert (count, bytes(target[1:8])) == (7, b"records")
        assert read(file.fileno(), target[:0], _POSITION) == 0


def test_an_os_error_is_raised_to_the_caller(read: system_calls.Read) -> None:
    with pytest.raises(OSError, match=r"Bad file descriptor|not supported|not implemented"):
        read(-1, memoryview(bytearray(1)), 0)
