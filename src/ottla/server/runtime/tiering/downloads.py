"""Downloads the remote data that readers need, and keeps it in a bounded in-memory cache."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Coroutine, Hashable
from functools import partial
from itertools import islice
from typing import Any, Final, NamedTuple

from ottla.host.ports import Done, RemoteRead, StoreUnavailable
from ottla.protocol.uuid import format_uuid
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import PartitionId, RemoteSegmentMetadata
from ottla.server.core.tiering.remote_segment import OpenCopy
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.tiering.objects import Objects, StoredCopy
from ottla.server.runtime.tiering.problems import Problems

CACHE_BYTES: Final = 128 * 1024 * 1024
_DOWNLOADS_MAX: Final = 16
_WAITING_MAX: Final = 100
_AHEAD_BYTES: Final = 4 * 1024 * 1024
_BLOCKS_PER_READER: Final = 2
"""A read usually spans two blocks."""
_RECENT_ENTRIES: Final = 128
_ENTRY_BYTES: Final = 2_000
"""The memory overhead of a cache entry, excluding its content."""
_PATIENCE_S: Final = 1
"""How long a reader waits before checking again, for example to notice that it has timed out."""
_DAMAGE_KEPT_MS: Final = 5_000
_INDEXES: Final = -1
_Key = tuple[bytes, int]
"""A remote segment's id, and either a block number or `_INDEXES`."""


class _Damage(NamedTuple):
    text: str
    until_ms: int


class Downloads:
    """A broker's `CopySource`. Downloads continue even after the request that started them ends."""

    def __init__(self, objects: Objects, problems: Problems, clock: Clock, tasks: Tasks) -> None:
        self.wait_ms_max = 0
        """The value of `remote.fetch.max.wait.ms`."""
        self.cached_bytes = 0
        self.refresh_history: Callable[[PartitionId], Awaitable[bool]] | None = None
        """Reloads a partition's remote history, and returns whether that succeeded."""

        self._objects = objects
        self._problems = problems
        self._clock = clock
        self._tasks = tasks
        self._cache: dict[_Key, StoredCopy | bytes | _Damage] = {}
        """The cached entries, least recently used first."""
        self._running: dict[Hashable, asyncio.Task[object]] = {}
        self._slots = asyncio.Semaphore(_DOWNLOADS_MAX)

    def open(self, copy: RemoteSegmentMetadata) -> OpenCopy:
        stored = self._get_or_raise(copy, _INDEXES, ())
        assert isinstance(stored, StoredCopy)
        return OpenCopy(stored.indexes, stored.manifest.block_bytes)

    def block(self, copy: RemoteSegmentMetadata, number: int, used: Collection[int]) -> bytes:
        block = self._get_or_raise(copy, number, used)
        assert isinstance(block, bytes)

        stored = self._cache.get((copy.id, _INDEXES))
        if isinstance(stored, StoredCopy):
            self._read_ahead(copy, number, stored)
        return block

    def pending(
        self, key: Hashable, name: str, work: Callable[[], Coroutine[Any, Any, object]]
    ) -> RemoteRead:
        """Return an error that makes a reader wait for `work`.

        Readers that pass the same `key` share a single run of `work`.
        """

        async def wait(done: Done) -> None:
            task = self._start(key, work)
            await (asyncio.sleep(_PATIENCE_S) if task is None else asyncio.wait([task], timeout=_PATIENCE_S))
            done(None)

        def load(done: Done) -> None:
            self._tasks.start_for_client(wait(done))

        return RemoteRead(name, load, self.wait_ms_max)

    def _read_ahead(self, copy: RemoteSegmentMetadata, number: int, stored: StoredCopy) -> None:
        """Prefetch the blocks after `number`, unless they would evict blocks that other readers need."""
        readers = len({copy_id for copy_id, _ in islice(reversed(self._cache), _RECENT_ENTRIES)})
        block_bytes = stored.manifest.block_bytes
        room = CACHE_BYTES // readers - _size_of(stored) - _BLOCKS_PER_READER * block_bytes
        count = min(room, max(_AHEAD_BYTES, block_bytes)) // block_bytes

        for ahead in range(number + 1, number + 1 + count):
            is_missing = ahead * block_bytes < copy.size and (copy.id, ahead) not in self._cache
            if is_missing and len(self._running) < _DOWNLOADS_MAX:
                self._start((copy.id, ahead), partial(self._download, copy, [ahead]))

    def _get_or_raise(
        self, copy: RemoteSegmentMetadata, number: int, used: Collection[int]
    ) -> StoredCopy | bytes:
        key = (copy.id, number)
        if (entry := self._cached(key)) is None:
            blocks = [] if number == _INDEXES else [*used, number]
            raise self.pending(key, f"{format_uuid(copy.id)}/{number}", partial(self._download, copy, blocks))
        return entry

    def _cached(self, key: _Key) -> StoredCopy | bytes | None:
        entry = self._cache.get(key)
        if isinstance(entry, _Damage):
            if self._clock.mono_ms() < entry.until_ms:
                raise CorruptRemoteSegment(entry.text)
            return None

        if entry is not None:
            self._cache[key] = self._cache.pop(key)
        return entry

    def _start(
        self, key: Hashable, work: Callable[[], Coroutine[Any, Any, object]]
    ) -> "asyncio.Task[object] | None":
        if key not in self._running and len(self._running) < _WAITING_MAX:
            self._running[key] = self._tasks.start_for_client(work())
            self._running[key].add_done_callback(lambda _: self._running.pop(key))
        return self._running.get(key)

    async def _download(self, copy: RemoteSegmentMetadata, blocks: list[int]) -> None:
        """Cache the indexes and `blocks` together, so that the reader finds everything it needs."""
        found: dict[_Key, StoredCopy | bytes | _Damage] = {}
        key = (copy.id, _INDEXES)
        try:
            async with self._slots:
                stored = found[key] = self._cached(key) or await self._objects.open(copy)
                assert isinstance(stored, StoredCopy)
                for number in blocks:
                    key = (copy.id, number)
                    found[key] = self._cached(key) or await self._objects.block(copy, stored, number)
        except CorruptRemoteSegment as damage:
            # Another broker may have deleted this segment, in which case the reader just needs the current
            # history.
            if self.refresh_history is None or await self.refresh_history(copy.partition):
                found[key] = _Damage(str(damage), self._clock.mono_ms() + _DAMAGE_KEPT_MS)
        except StoreUnavailable as error:
            self._problems.report("Consumers of tiered records are waiting.", error)
            await asyncio.sleep(_PATIENCE_S)

        self._add(found)

    def _add(self, found: dict[_Key, StoredCopy | bytes | _Damage]) -> None:
        for key, entry in found.items():
            self._evict(key)
            self._cache[key] = entry
            self.cached_bytes += _size_of(entry)

        while self.cached_bytes > CACHE_BYTES and len(self._cache) > len(found):
            self._evict(next(iter(self._cache)))

    def _evict(self, key: _Key) -> None:
        if key in self._cache:
            self.cached_bytes -= _size_of(self._cache.pop(key))


def _size_of(entry: StoredCopy | bytes | _Damage) -> int:
    if isinstance(entry, StoredCopy):
        return _ENTRY_BYTES + sum(map(len, entry.indexes)) + 40 * len(entry.checksums)
    return _ENTRY_BYTES + len(entry)
