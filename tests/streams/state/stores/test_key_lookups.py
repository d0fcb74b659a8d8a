"""Tests that looking up one key's windows doesn't read those of other keys."""

from collections.abc import Iterator
from typing import Any

import pytest

from ottla.client.serdes.serde import serde_for
from ottla.streams import Windowed
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.key_value import log_nothing
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.windows import WindowStore

NOW_MS = 1_800_000_000_000
TIMES_MS = [NOW_MS, NOW_MS + 1000, NOW_MS + 2000]
DAY_MS = 86_400_000


class CountingStorage(MemoryStorage):
    entries_read = 0

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        for entry in super().range(start, end):
            self.entries_read += 1
            yield entry


@pytest.mark.parametrize("kind", ["sessions", "windows"])
def test_a_lookup_reads_all_windows_of_its_key_and_none_of_longer_keys(kind: str) -> None:
    storage = CountingStorage()
    arguments = serde_for(str), serde_for(int), storage, log_nothing
    store: Any = (
        SessionStore(*arguments, DAY_MS) if kind == "sessions" else WindowStore(*arguments, 1, DAY_MS)
    )
    for key in ("p1", *(f"p1{digit}" for digit in range(10))):
        for time_ms in TIMES_MS:
            if kind == "sessions":
                store.put(Windowed(key, time_ms, time_ms), 1, time_ms)
            else:
                store.put(key, 1, time_ms, time_ms)
    storage.entries_read = 0

    assert [window.start_ms for window, _ in store.find("p1", 0, TIME_MAX)] == TIMES_MS
    assert storage.entries_read == len(TIMES_MS)
