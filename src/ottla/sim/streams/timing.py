"""Varies a simulated application's input timing and processing speed.

These variations must not affect the application's results.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from random import Random
from typing import Any, Final

from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members
from ottla.sim.streams.process import SimProcess
from ottla.sim.world import SimWorld
from ottla.streams.processors.stateless import map_values_async
from ottla.streams.topology.graph import Processor, Topology
from ottla.streams.topology.results import Output
from ottla.streams.topology.user_function import UserFunction

_POLL_RECORDS: Final = (1, 500, 3)
"""The possible numbers of records per poll. The seed picks one, so that consecutive seeds cover them all."""
_SLOW_RECORDS_MAX: Final = 3
_SLOW_S: Final = 0.3
"""How long a slow record takes to process. This is longer than a transaction lasts, so the next record starts
a new transaction."""
_PAUSE_S: Final = 0.4
"""How long to pause before and after writing a backlog. This is long enough for a running poll to finish."""
_LATE_S: Final = 0.5
_CALL_S_MAX: Final = 0.002
_CALLS_MAX: Final = 4


class Timing:
    """Chooses one simulation's batch size, slow and asynchronous steps, and backlogs."""

    def __init__(self, world: SimWorld, log: Callable[[str], None]) -> None:
        self._world = world
        self._random = Random(world.seed)
        self._log = log
        self.poll_records_max = _POLL_RECORDS[world.seed % len(_POLL_RECORDS)]
        self._slow_records = 0

    def with_slow_steps(self, topology: Topology) -> Topology:
        """Return the topology with an extra step after each source, which can block the event loop."""
        sources = _sources(topology)
        steps = [Processor(f"{source}-delay", (source,), lambda _: self._block) for source in sources]
        return replace(topology, nodes=topology.nodes | {step.name: step for step in steps})

    def with_async_step(self, topology: Topology) -> Topology:
        """For odd seeds, return the topology with an asynchronous step after one source.

        No step is added if records can be skipped, because a skipped record would still advance the stream
        time. Nor is one added if the topology already has an asynchronous step, because the new step could
        mask a reordering caused by the existing one.
        """
        if self._world.seed % 2 == 0 or topology.can_skip_records or topology.async_steps:
            return topology

        chosen = Random(self._world.seed)
        source = chosen.choice(_sources(topology))
        name = f"{source}-wait"

        async def wait(value: Any) -> Any:
            await asyncio.sleep(chosen.uniform(0, _CALL_S_MAX))
            return value

        nodes = topology.nodes | {name: Processor(name, (source,), map_values_async(UserFunction(wait)))}
        for child in topology.children(source):
            parents = tuple(name if parent == source else parent for parent in child.parents)
            nodes[child.name] = replace(child, parents=parents)
        return replace(topology, nodes=nodes, async_steps=topology.async_steps | {name: _CALLS_MAX})

    def slow_down_sometimes(self) -> None:
        """Decide at random whether the next few records are slow."""
        self._slow_records = self._random.randint(0, _SLOW_RECORDS_MAX)

    def _block(self, _key: Any, _value: Any, _timestamp: int) -> None:
        if self._slow_records:
            self._slow_records -= 1
            self._world.loop.block(_SLOW_S)

    @asynccontextmanager
    async def backlog(
        self, processes: Sequence[SimProcess], members: Members, records: Sequence[Output]
    ) -> AsyncIterator[None]:
        """Pause the application while the `with` block writes `records`, then delay one topic's fetches."""
        late = self._random.choice(records).topic
        self._log(f"let {len(records)} records wait, and delay those of {late}")

        cluster = members.connect("timing")
        leader = (await cluster.refresh([late])).leader(TopicPartition(late, 0))
        await cluster.close()
        hosts = [broker.host for broker in members.brokers if broker.config.node_id == leader]
        routes = [route for process in processes for host in hosts for route in process.routes_to(host)]

        for process in processes:
            process.is_paused = True
        await asyncio.sleep(_PAUSE_S)
        self._world.network.cut(routes)
        yield

        await asyncio.sleep(_PAUSE_S)
        for process in processes:
            process.is_paused = False
        await asyncio.sleep(_LATE_S)
        self._world.network.restore(routes)


def _sources(topology: Topology) -> list[str]:
    """Return the names of the topology's sources, excluding those for global tables."""
    local = (subtopology for subtopology in topology.subtopologies() if not subtopology.is_global)
    return [source.name for subtopology in local for source in subtopology.sources.values()]
