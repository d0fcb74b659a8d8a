"""Simulation of a cluster whose brokers do their long computations in tiny, slow steps.

In the other worlds, a step is larger than most logs and takes no virtual time, so almost nothing happens in
the middle of a truncation, a follower's append, a move or a round of compaction.
"""

import asyncio
from contextlib import suppress
from itertools import permutations
from typing import Final

from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.server.core.log.step_sizes import StepSizes
from ottla.sim.cluster.members import OFFSETS_PARTITIONS, Members
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.cluster.roles import Role
from tests.sim.scenarios.cluster.continuous_producer import ContinuousProducer
from tests.sim.scenarios.cluster.scenario import ORDER_PARTITIONS, Client, ClusterOptions
from tests.sim.scenarios.cluster.transfer_producers import LEDGER
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.slow_steps.checker import ProducerStateChecker
from tests.sim.scenarios.slow_steps.elector import Elector
from tests.sim.scenarios.slow_steps.janitor import Janitor
from tests.sim.scenarios.tiering.clients import DirectoryMover
from tests.sim.scenarios.tiering.scenario import TieredRun

_TINY_STEPS: Final = StepSizes(
    replayed_batches=2, appended_batches=2, moved_batches=2, cleaned_records=32, slice_max_s=0
)
_MEAN_STEPS_S: Final = (0.003, 0.01, 0.03)
_FOLLOWER_LATENCIES_S: Final = (0.01, 0.03, 0.06)
"""Mean latencies between two brokers. They leave a deposed leader with records to truncate."""
_CHECK_INTERVAL_S: Final = 0.05
_OFFSETS: Final = tuple(TopicPartition(GROUP_METADATA_TOPIC, index) for index in range(OFFSETS_PARTITIONS))
"""These partitions are compacted, and have transactions too."""
_BUSY: Final = (*ORDER_PARTITIONS, *LEDGER, *_OFFSETS)
_SETTING_CHOICES: Final = {
    # Each checkpoint may copy the producer state. Without a copy, a truncation replays the whole segment.
    "replica.high.watermark.checkpoint.interval.ms": ("200", "1000", "5000"),
    "replica.fetch.backoff.ms": ("100",),
}
_TOPIC_CHOICES: Final = {"remote.storage.enable": ("false", "true"), "segment.ms": ("1000", "10000")}
_MEAN_CALM_S: Final = 1.5
_DOWN_MAX_S: Final = 3.0
_MEAN_DELETION_PAUSE_S: Final = 1.5
_EXPIRY_SHARE: Final = 0.3


class SlowStepsRun(TieredRun):
    """Elections, stopped brokers and every kind of log maintenance, all between the steps of the others."""

    _controller_count = 1

    def __init__(self, seed: int, options: ClusterOptions) -> None:
        super().__init__(seed, options)
        world = self._world
        brokers = self._members.brokers
        self._producer_states = ProducerStateChecker(brokers)
        self._has_paused = asyncio.Event()
        self._mean_step_s = world.random.choice(_MEAN_STEPS_S)

        for broker in brokers:
            broker.step_sizes = _TINY_STEPS
            world.loop.slow_steps[broker.host] = self._pause_s
        for route in permutations([broker.host for broker in brokers], 2):
            world.network.slow_routes[route] = world.random.choice(_FOLLOWER_LATENCIES_S)

    def run(self) -> Outcome:
        return super().run()._replace(truncations=self._producer_states.truncations)

    def _pause_s(self) -> float:
        self._has_paused.set()
        return self._world.random.expovariate(1 / self._mean_step_s)

    async def _watch(self) -> None:
        await asyncio.gather(super()._watch(), self._watch_producer_states())

    async def _watch_producer_states(self) -> None:
        """Check after every step, because a wrong state may last only until the next one."""
        while True:
            self._has_paused.clear()
            self._producer_states.check()
            with suppress(TimeoutError):
                async with asyncio.timeout(_CHECK_INTERVAL_S):
                    await self._has_paused.wait()

    def _create_members(self, settings: dict[str, str]) -> Members:
        return super()._create_members(settings | self._draw(_SETTING_CHOICES))

    def _draw_topic_configs(self) -> dict[str, str]:
        return super()._draw_topic_configs() | self._draw(_TOPIC_CHOICES)

    def _draw_faults(self) -> tuple[Fault, ...]:
        return tuple(sorted([*self._draw_stops(), *self._draw_deletions()], key=lambda fault: fault.at_s))

    def _draw_stops(self) -> list[Fault]:
        """Stop one broker after another. Only brokers that flush each batch may lose power."""
        random = self._world.random
        kinds = [Kind.KILL, Kind.RESTART, *([Kind.POWER] if self._flushes else [])]
        targets = [Role.LEADER, Role.LEADER, Role.FOLLOWER, Role.OTHER_FOLLOWER]

        faults = []
        at_s = 0.0
        while (at_s := at_s + random.uniform(0, 2 * _MEAN_CALM_S)) < self._options.seconds:
            down_s = random.uniform(0, _DOWN_MAX_S)
            faults.append(Fault(at_s, random.choice(kinds), random.choice(targets), down_s))
            at_s += down_s
        return faults

    def _draw_deletions(self) -> list[Fault]:
        """Delete records up to a random offset, or shorten the retention for a while."""
        random = self._world.random
        faults = []
        at_s = 0.0
        while (at_s := at_s + random.expovariate(1 / _MEAN_DELETION_PAUSE_S)) < self._options.seconds:
            kind = Kind.EXPIRE if random.random() < _EXPIRY_SHARE else Kind.DELETE
            faults.append(Fault(at_s, kind, Role.LEADER, random.uniform(0, _DOWN_MAX_S)))
        return faults

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        members = self._members
        world = self._world
        return [
            *(
                ContinuousProducer(name, members.settings(name), partitions, self._delivery, world)
                for name in ("p0", "p1")
            ),
            self._transfer_producers("t0", ("a", "b")),
            self._transfer_producers("t1", ("c", "d")),
            Elector(members, _BUSY, world.random),
            Janitor(members, partitions, self._starts),
            DirectoryMover(members, _BUSY, world.random),
            self._store,
        ]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions), self._ledger_reader("committed")]
