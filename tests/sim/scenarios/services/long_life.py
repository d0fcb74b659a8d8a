"""Simulates a reader that encounters persistently failing keys and weeks without records."""

import asyncio
from typing import Final

from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.services.dependency import Defect
from tests.sim.scenarios.services.readers import Storing, Streams, Transacting
from tests.sim.scenarios.services.records import KEY_COUNT, PARTITION_COUNT
from tests.sim.scenarios.services.scenario import NODE_SETTINGS, ServiceRun
from tests.sim.scenarios.services.sinks import OrderedSinkTask
from tests.support.quiet_week import DEPLOY_S, SHORT_EXPIRY, WEEK_S

_FAULT_S: Final = 20
_DELAY_S_MAX: Final = 15
"""The default retries of one record, and some time to catch up."""


class LongLifeRun(ServiceRun):
    """Runs the episodes in a random order. No fault excuses a repeated record."""

    _node_settings = NODE_SETTINGS | SHORT_EXPIRY

    def __init__(self, seed: int, options: Options) -> None:
        super().__init__(seed, options)
        self._deployment.retry_delays_ms = ()  # the documented choice for input from faulty devices

    async def _run_episodes(self) -> None:
        episodes = [self._deploy_after_quiet_week, self._fail_over_to_spare]
        # These kinds retry each record while its partition waits.
        if not (issubclass(self._kind.reader, Storing | OrderedSinkTask) or self._kind.buffer_s):
            episodes.append(self._fail_keys)
        await self._handle_all_keys()
        for episode in self._random.sample(episodes, len(episodes)):
            self._plan = episode.__name__.strip("_").replace("_", " ")
            await episode()
            await self._handle_all_keys()

    def _next_numbers(self) -> range:
        return range(self._checker.written, self._checker.written + KEY_COUNT)

    async def _handle_all_keys(self) -> None:
        await self._write(self._next_numbers())
        await self._check_results()

    async def _fail_keys(self) -> None:
        """Fail any key, or only one if the reader retries, because retries delay a key's valid records."""
        has_retries = not issubclass(self._kind.reader, Streams | Transacting)
        keys = self._random.sample(range(KEY_COUNT), 1 if has_retries else KEY_COUNT)
        defects = self._dependency.defects
        for _ in range(_FAULT_S):
            numbers = self._next_numbers()
            defects[numbers[self._random.choice(keys)]] = Defect.INVALID
            await self._write(numbers)
            await asyncio.sleep(1)
            oldest = min(set(self._checker.open_records) - defects.keys(), default=numbers.stop)
            if (numbers.stop - oldest) / KEY_COUNT > _DELAY_S_MAX:
                raise Violation(Invariant.LIVENESS, f"a failing key holds up the record {oldest}")
        defects.clear()

    async def _deploy_after_quiet_week(self) -> None:
        """The process that lives through the week has never had a record."""
        calls = self._dependency.successes.total()
        await self._upgrade()
        await asyncio.sleep(WEEK_S)
        await self._stop(self._readers[-1])
        await asyncio.sleep(DEPLOY_S)
        self._start()
        await self._check_results()
        if self._dependency.successes.total() > calls:
            raise Violation(Invariant.EXACTLY_ONCE, "old records are handled again")

    async def _fail_over_to_spare(self) -> None:
        for _ in range(PARTITION_COUNT):
            self._instance = f"from-{len(self._readers)}"
            self._start()
            await asyncio.sleep(12)
        await asyncio.sleep(WEEK_S)
        for reader in self._readers[-1 - PARTITION_COUNT : -1]:
            await self._stop(reader)
