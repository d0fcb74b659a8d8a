"""The external system that a simulated reader calls for each record, and the ways in which it fails."""

import asyncio
from collections import Counter
from contextlib import suppress
from enum import Enum
from http import HTTPStatus
from random import Random
from typing import Final

from tests.sim.scenarios.services.records import BYTES_MAX, value_of

_CALLS_PER_SECOND: Final = 10
_CLOSED_SHARE: Final = 0.2
_CANCELLATION_S: Final = 20


class Condition(Enum):
    """How the dependency treats all calls."""

    HEALTHY = "is healthy"
    RATE_LIMITED = "limits its rate"
    CLOSING = "closes connections"
    UNAVAILABLE = "is unavailable"


class Defect(Enum):
    """How the calls for one record fail."""

    INVALID = "always fails"
    INVALID_AND_LARGE = "always fails, and is too large for a dead letter"
    INVALID_AFTER_CACHE = "always fails after a caught ConnectionError"
    RESULT_REFUSED = "has a result that the brokers refuse"
    BAD_GATEWAY = "always gets 502"
    HANGS = "always hangs"
    FAILS_TWICE = "fails twice"
    HANGS_ONCE = "hangs once"
    IGNORES_CANCELLATION = "hangs once, and succeeds after its cancellation"
    CRASHES = "crashes the process"


TEMPORARY: Final = (Defect.FAILS_TWICE, Defect.HANGS_ONCE, Defect.IGNORES_CANCELLATION)
"""The defects that the default retries of a consumer overcome."""


class HttpError(Exception):
    """An error as an HTTP client raises it."""

    def __init__(self, status: HTTPStatus) -> None:
        self.status = status


class Dependency:
    """A service that the scenario configures, and that counts its calls. Records are known by number."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self.condition = Condition.HEALTHY
        self.latency_s = 0.0
        self.defects: dict[int, Defect] = {}
        self.refused_calls = 0
        """The number of calls while the dependency was unavailable."""
        self.successes = Counter[int]()
        self.hanging: list[int] = []
        """The records whose calls hang now."""
        self.have_hung: set[int] = set()
        self.last_call_s: dict[int, float] = {}
        """For each record, when its last call began."""
        self.crashed = asyncio.Event()
        self._attempts = Counter[int]()
        self._accepted_by_second = Counter[int]()

    async def call(self, number: int) -> bytes:
        """Return the result for a record, or fail."""
        self.last_call_s[number] = asyncio.get_running_loop().time()
        await asyncio.sleep(self._random.uniform(0, 2 * self.latency_s))
        self.connect()
        self._limit_rate()
        self._attempts[number] += 1
        defect = self.defects.get(number)
        if defect is Defect.RESULT_REFUSED:
            return value_of(number, 2 * BYTES_MAX)
        await self._show_defect(number, defect)
        self.successes[number] += 1
        return value_of(number)

    def connect(self) -> None:
        """Raise ConnectionError if the condition says so."""
        if self.condition is Condition.UNAVAILABLE:
            self.refused_calls += 1
            raise ConnectionRefusedError
        if self.condition is Condition.CLOSING and self._random.random() < _CLOSED_SHARE:
            raise ConnectionResetError

    def _limit_rate(self) -> None:
        second = int(asyncio.get_running_loop().time())
        if self.condition is Condition.RATE_LIMITED and self._accepted_by_second[second] >= _CALLS_PER_SECOND:
            raise HttpError(HTTPStatus.TOO_MANY_REQUESTS)
        self._accepted_by_second[second] += 1

    async def _show_defect(self, number: int, defect: Defect | None) -> None:
        attempt = self._attempts[number]
        match defect:
            case Defect.INVALID | Defect.INVALID_AND_LARGE:
                raise ValueError
            case Defect.INVALID_AFTER_CACHE:
                try:
                    raise ConnectionRefusedError  # a cache is unavailable
                except ConnectionError:
                    raise KeyError  # noqa: B904  # the cache is not the cause
            case Defect.BAD_GATEWAY:
                raise HttpError(HTTPStatus.BAD_GATEWAY)
            case Defect.CRASHES:
                self.crashed.set()
                await asyncio.Event().wait()
            case Defect.HANGS:
                await self._hang(number)
            case Defect.FAILS_TWICE if attempt <= 2:
                raise HttpError(HTTPStatus.INTERNAL_SERVER_ERROR)
            case Defect.HANGS_ONCE | Defect.IGNORES_CANCELLATION if attempt == 1:
                await self._hang(number)

    async def _hang(self, number: int) -> None:
        ignores_cancellation = self.defects[number] is Defect.IGNORES_CANCELLATION
        hanging = self.hanging  # a kill replaces the list
        hanging.append(number)
        self.have_hung.add(number)
        try:
            with suppress(*[asyncio.CancelledError] if ignores_cancellation else []):
                await asyncio.Event().wait()
            await asyncio.sleep(_CANCELLATION_S)
        finally:
            hanging.remove(number)
