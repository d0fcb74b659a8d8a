"""Constants and functions for the programs of the Python clients."""

import asyncio
import time
from collections.abc import Callable

START_MS = 1_700_000_000_000
CODECS = (None, "gzip", "snappy", "lz4", "zstd")
BIG = b"x" * 900_000
MANY = 200
"""Number of partitions of the topic "wide"."""


async def eventually(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 30
    while not holds():
        assert time.monotonic() < deadline, what
        await asyncio.sleep(0.05)
