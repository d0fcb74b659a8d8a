"""Helpers for randomized tests: invariants, planted bugs that violate them, and virtual time."""

import os
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import islice
from random import Random
from typing import NamedTuple

import pytest

EFFORT = int(os.environ.get("OTTLA_EFFORT") or 1)
"""Multiplies the seeds, cases and rounds of slow tests: `make nightly EFFORT=10`."""
_TRIES = 1_000
"""A history takes milliseconds, so even a bug that only one in a hundred shows needs no luck."""


class Violation(AssertionError):
    """An invariant is violated."""


def must(holds: bool, invariant: str, *details: object) -> None:
    """Raise Violation unless the invariant holds."""
    if not holds:
        raise Violation(f"{invariant}: {details}")


class PlantedBug(NamedTuple):
    """A bug that the histories must find."""

    plant: Callable[[pytest.MonkeyPatch], None]
    invariant: str
    """The invariant that the bug violates."""
    seed: int
    """The seed to start with. One that finds the bug only saves time."""

    def __str__(self) -> str:
        return self.plant.__name__

    def is_found(self, run: Callable[[int], object]) -> bool:
        """Return whether two of the seeds from `seed` on find the bug. One could be luck."""
        with pytest.MonkeyPatch.context() as patch:
            self.plant(patch)
            seeds = range(self.seed, self.seed + _TRIES)
            finds = (seed for seed in seeds if self._is_violated(run, seed))
            return len(list(islice(finds, 2))) == 2

    def _is_violated(self, run: Callable[[int], object], seed: int) -> bool:
        try:
            run(seed)
        except Exception as error:  # noqa: BLE001  a check in the production code may notice the bug first
            return isinstance(error, Violation) and str(error).startswith(self.invariant)
        return False


class Schedule:
    """Virtual time, and the actions that are due."""

    def __init__(self, random: Random) -> None:
        self.random, self.now_ms = random, 0
        self._queue: list[tuple[int, int, Callable[[], None]]] = []
        self._order = 0

    def after(self, delay_ms: int, action: Callable[[], None]) -> None:
        self._order += 1
        heappush(self._queue, (self.now_ms + max(delay_ms, 0), self._order, action))

    def soon(self, delay_max_ms: int, action: Callable[[], None]) -> None:
        self.after(self.random.randint(0, delay_max_ms), action)

    def run(self, duration_ms: int) -> None:
        until_ms = self.now_ms + duration_ms
        while self._queue and self._queue[0][0] <= until_ms:
            self.now_ms, _, action = heappop(self._queue)
            action()
        self.now_ms = until_ms


def blocks(count: int, *, quick: int) -> list[object]:
    """Return the numbers of blocks of seeds, as parameters of a test. Only `make nightly` runs all."""
    return [
        pytest.param(block, marks=() if block < quick else pytest.mark.slow)
        for block in range(count * EFFORT)
    ]
