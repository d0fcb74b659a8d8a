"""The file systems that are mounted in this process's namespace."""

import os
import re
from pathlib import Path


def mount_sources() -> dict[Path, str]:
    """Return the source of each mount point, as a path within the source's file system.

    Unlike `os.path.ismount`, this detects bind mounts within a single file system (proc_pid_mountinfo(5)).
    Only Linux provides this list, so the result is empty on macOS.
    """
    try:
        rows = [line.split() for line in Path("/proc/self/mountinfo").read_bytes().splitlines()]
    except FileNotFoundError:
        return {}
    return {Path(_unescape(mount_point)): _unescape(source) for _, _, _, source, mount_point, *_ in rows}


def _unescape(path: bytes) -> str:
    return os.fsdecode(re.sub(rb"\\([0-7]{3})", lambda octal: bytes([int(octal[1], 8)]), path))
