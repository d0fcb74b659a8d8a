"""Slow down a real process's disk with a preloaded library. Requires Linux and a C compiler.

An fsync only waits, either in a thread or in the kernel. Permission bits mark the files that count as
uncached, and the files whose reads or fsyncs fail.
"""

import os
import stat
import subprocess
from pathlib import Path


def slow_disk(
    directory: Path, *, sync_ms: int = 0, read_ms: int = 0, refused_call: str = ""
) -> dict[str, str]:
    """Build the library in `directory`, and return the environment variables that make a process use it.

    `refused_call` is `io_setup` or `io_submit`, for a system without asynchronous syncs.
    """
    library = directory / "slow_disk.so"
    source = Path(__file__).with_suffix(".c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return {
        "LD_PRELOAD": library.name,  # the loader would split a path at its spaces
        "LD_LIBRARY_PATH": f"{directory}:{os.environ.get('LD_LIBRARY_PATH', '')}".rstrip(":"),
        "SLOW_SYNC_MS": str(sync_ms),
        "SLOW_READ_MS": str(read_ms),
        **({f"REFUSE_{refused_call.upper()}": "1"} if refused_call else {}),
    }


def evict(file: Path) -> None:
    """Make the next read of `file` slow, as if it was written long ago and has left the page cache."""
    os.utime(file, (0, 0))
    file.chmod(file.stat().st_mode | stat.S_ISVTX)


def make_unsyncable(file: Path) -> None:
    """Make all syncs of `file` fail with EIO."""
    file.chmod(file.stat().st_mode | stat.S_IXGRP)


def make_unreadable(file: Path) -> None:
    """Make all reads of `file` fail with EIO."""
    evict(file)
    file.chmod(file.stat().st_mode | stat.S_IXOTH)
