"""Splits a scrape into time slices, so that clients can be served in between."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from itertools import islice
from typing import Final, TypeVar

from ottla.server.runtime.loop.clock import Clock

Item = TypeVar("Item")
_SLICE_S: Final = 0.001
"""The length of one slice. It is kept short because a client request may wait for several slices."""
_ITEMS_PER_CHECK: Final = 64


class Slices:
    """Yields to the event loop at regular intervals during one scrape."""

    def __init__(self, clock: Clock) -> None:
        self._mono_s = clock.mono_s
        self._ends_s = self._mono_s() + _SLICE_S
        self.used_s = 0.0
        """Total duration of the slices so far, slightly underestimated."""

    async def batches(self, items: Iterable[Item]) -> AsyncIterator[list[Item]]:
        """Yield `items` in batches, pausing after each slice. `items` must not change meanwhile."""
        remaining = iter(items)
        while batch := list(islice(remaining, _ITEMS_PER_CHECK)):
            yield batch
            if self._mono_s() >= self._ends_s:
                self.used_s += _SLICE_S
                await asyncio.sleep(0)
                self._ends_s = self._mono_s() + _SLICE_S
