"""Measure a process's memory and open files, and decide whether its usage is flat."""

import ctypes
import gc
import os
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from statistics import median
from typing import NamedTuple


class Usage(NamedTuple):
    memory_mb: float
    """Resident memory without mapped files."""
    open_files: float


GROWTH_MAX = Usage(memory_mb=1.0, open_files=5)
"""From the third quarter of a run to the fourth. The allocator and rolled segments cause some noise."""


def usage_of(pids: Iterable[int]) -> Usage:
    """Return the sum for all processes that still run."""
    kib = files = 0
    for pid in pids:
        with suppress(FileNotFoundError, ProcessLookupError, IndexError):
            kib += int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])
            files += len(list(Path(f"/proc/{pid}/fd").iterdir()))
    return Usage(kib * 1024 / 1e6, files)


def own_usage() -> Usage:
    """Return the usage of this process, without the memory that it has freed.

    LMDB allocates 3 MB for each Streams task. After the task is closed, glibc keeps that memory for reuse. If
    small objects have split it by then, the heap grows by another block, although no more memory is in use.
    """
    gc.collect()  # closed clients are cycles
    ctypes.CDLL(None).malloc_trim(0)
    return usage_of([os.getpid()])


def grow_interned_strings() -> None:
    """Bring Python's table of interned strings to its lasting size.

    `pathlib` interns each new name. The strings are freed again, but the table doubles once, by 1 MB.
    """
    for number in range(100_000):
        sys.intern(f"name {number}")


def quarters(samples: Sequence[Usage]) -> list[Usage]:
    """Return the medians of each quarter of the samples."""
    parts = [samples[len(samples) * index // 4 : len(samples) * (index + 1) // 4] for index in range(4)]
    return [Usage(*map(median, zip(*part, strict=True))) for part in parts]


def is_flat(samples: Sequence[Usage]) -> bool:
    """Return whether the second half of the samples grows by at most `GROWTH_MAX`."""
    *_, third, fourth = quarters(samples)
    return all(late - early <= limit for early, late, limit in zip(third, fourth, GROWTH_MAX, strict=True))
