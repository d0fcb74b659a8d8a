"""An in-memory object store with delays, failures and outages."""

import asyncio
from collections.abc import Sequence
from random import Random
from typing import Final

from ottla.host.ports import StoreUnavailable
from ottla.sim.loop import current_host
from tests.sim.scenarios.object_store import SimStore

_MEAN_CALM_S: Final = 6.0
_MEAN_OUTAGE_S: Final = 2.0
_FAILING_SHARES: Final = (0.0, 0.01, 0.1)


class SimObjects(SimStore):
    """A store that is always slow, and that some hosts can't reach for seconds."""

    def __init__(self, random: Random, hosts: Sequence[str]) -> None:
        super().__init__(random)
        self.stopping = False
        self.last_changes: dict[str, tuple[str, float]] = {}
        """The host that last changed each key, and the loop's time of that change."""
        self._random = random
        self._hosts = hosts
        self._mean_delay_s = random.choice([0.001, 0.02, 0.1])
        self._failing_share = random.choice(_FAILING_SHARES)
        self._cut_off: Sequence[str] = ()

    async def run(self) -> None:
        """Make the store unavailable for some or all hosts now and then, until `stopping` is set."""
        random = self._random
        while not self.stopping:
            await asyncio.sleep(random.uniform(0, 2 * _MEAN_CALM_S))
            self._cut_off = random.sample(self._hosts, random.randint(1, len(self._hosts)))
            await asyncio.sleep(random.uniform(0, 2 * _MEAN_OUTAGE_S))
            self._cut_off = ()

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        content = await super().get(key, positions)
        await self._travel()
        return content

    def _change(self, key: str, content: bytes | None) -> None:
        super()._change(key, content)
        self.last_changes[key] = current_host(), asyncio.get_running_loop().time()

    async def _travel(self) -> None:
        await asyncio.sleep(self._random.expovariate(1 / self._mean_delay_s))
        if current_host() in self._cut_off or self._random.random() < self._failing_share:
            raise StoreUnavailable("The simulated store is unavailable.")
