"""An in-memory object store."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from random import Random

from ottla.host.ports import StoreUnavailable
from ottla.sim.loop import current_host

_LATENCY_MAX_S = 0.02
_FAILING_SHARE = 0.01


class SimStore:
    """An `ObjectStore`. While `faults` is set, requests are slow, and some fail before or after their effect.

    As in a directory, an interrupted `put` leaves a part of its object.
    """

    def __init__(self, faults: Random | None = None) -> None:
        self.faults = faults
        self.is_available = True
        self.objects: dict[str, bytes] = {}
        self.writers: set[str] = set()
        """The hosts that have written or deleted an object."""

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        await self._travel()
        self._change(key, b"")
        content = b"".join([part async for part in parts])
        await self._travel()
        if key in self.objects:
            self._change(key, content)
        await self._travel()

    async def create(self, key: str, content: bytes | bytearray) -> bool:
        await self._travel()
        if is_new := key not in self.objects:
            self._change(key, bytes(content))
        await self._travel()
        return is_new

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        await self._travel()
        content = self.objects.get(key)
        return content if content is None or positions is None else content[positions.start : positions.stop]

    async def names(self, directory: str) -> list[str]:
        await self._travel()
        prefix = directory and f"{directory}/"
        return sorted(
            {key.removeprefix(prefix).partition("/")[0] for key in self.objects if key.startswith(prefix)}
        )

    async def delete(self, keys: Sequence[str]) -> None:
        count = self.faults.randint(0, len(keys)) if self.faults else 0
        for some in (keys[:count], keys[count:]):
            await self._travel()
            for key in some:
                self._change(key, None)
        await self._travel()

    def _change(self, key: str, content: bytes | None) -> None:
        self.writers.add(current_host())
        if content is None:
            self.objects.pop(key, None)
        else:
            self.objects[key] = content

    async def _travel(self) -> None:
        if random := self.faults:
            await asyncio.sleep(random.uniform(0, _LATENCY_MAX_S))
        if not self.is_available or (random and random.random() < _FAILING_SHARE):
            raise StoreUnavailable("The store is unavailable.")
