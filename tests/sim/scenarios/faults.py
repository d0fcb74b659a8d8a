"""Random faults for a single node: kill, power loss, disk errors, broken connections and clean restarts."""

import asyncio
import errno
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from itertools import pairwise
from random import Random
from typing import TypeVar

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.checkers.recovery import check_recovery
from ottla.sim.checkers.whole_node import check_node, partitions_of
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import HOST, PORT
from tests.sim.scenarios.topics import TRANSACTED

START_WITHIN_S = 60.0
Result = TypeVar("Result")


class NodeFaults:
    """Injects faults into the machine of a single-node simulation. Each fault ends with a running node."""

    def __init__(self, world: SimWorld, machine: SimMachine, history: History) -> None:
        self._world = world
        self._machine = machine
        self._history = history
        self._random: Random = world.random
        self.injected: Counter[str] = Counter()
        self._kinds: dict[str, Callable[[], Awaitable[None]]] = {
            "kill": self._kill,
            "power": self._cut_power,
            "break": self._break_connections,
            "restart": self._restart,
            "disk": self._fail_disk,
        }

    async def inject_one(self) -> None:
        """Inject one random fault, restart the node and check it. Raises Violation."""
        kind = self._random.choice(list(self._kinds))
        self.injected[kind] += 1
        await self._kinds[kind]()

    async def _kill(self) -> None:
        self._machine.kill()
        await self._start_again()

    async def _cut_power(self) -> None:
        synced_ends = self._synced_ends()
        self._machine.cut_power()
        await self._start_again(lambda: self._forget_lost(synced_ends))

    async def _break_connections(self) -> None:
        self._world.network.break_some(HOST, 0.5)

    async def _fail_disk(self) -> None:
        """Make writes or syncs fail for a while. The node must stop or refuse rather than lose records."""
        disk = self._machine.disk
        operation = self._random.choice(["write", "sync"])
        disk.failing[operation] = self._random.choice([errno.EIO, errno.ENOSPC])
        await asyncio.sleep(self._random.uniform(0.1, 2))
        disk.failing.clear()
        self._machine.halted.clear()
        if self._machine.node is not None:
            self._machine.kill()
        await self._start_again()

    async def _restart(self) -> None:
        await self._machine.stop()
        await self._start_again()

    async def _start_again(self, forget_lost: Callable[[], None] = lambda: None) -> None:
        """Start and check the node. `forget_lost` removes from the history what the fault may have lost."""
        check_recovery(self._machine)
        self._world.network.refused_ports.add(PORT)
        await asyncio.sleep(self._random.expovariate(1))
        await within(START_WITHIN_S, self._machine.start(), "the node did not start")
        forget_lost()
        check_node(self._machine.running, self._history, self._world.loop.time())
        self._world.network.refused_ports.clear()

    def _synced_ends(self) -> dict[TopicPartition, int]:
        """Return the recovery point of each log: a power loss must keep all records below it."""
        return {
            partition.topic_partition: int(partition.log.recovery_point)
            for partition in partitions_of(self._machine.running)
        }

    def _forget_lost(self, synced_ends: dict[TopicPartition, int]) -> None:
        """Remove lost records from the history. A power loss may remove only unsynced ends of segments."""
        history = self._history
        history.lose_power()
        for partition in partitions_of(self._machine.running):
            end = int(partition.log.log_end_offset)
            synced = synced_ends.get(partition.topic_partition, 0)
            if end < synced:
                raise Violation(
                    Invariant.RECOVERY_POINT,
                    f"{partition.topic_partition} ends at {end}, but was synced up to {synced}",
                )
            if partition.topic_partition in history.partitions:
                for lost in _lost(partition.log, synced):
                    history.of(partition.topic_partition).forget(lost)
                    if partition.topic_partition.topic == TRANSACTED:
                        history.forget_decisions(lost)


def _lost(log: PartitionLog, synced: int) -> Iterator[range]:
    """Return the offsets from `synced` on that are missing in the log.

    Earlier segments may have lost their last records too: like Kafka's, our recovery cannot distinguish that
    from compaction.
    """
    for before, segment in pairwise(log.segments):
        yield range(max(synced, before.next_offset()), segment.base_offset)
    yield range(log.log_end_offset, sys.maxsize)


async def within(seconds: float, work: Awaitable[Result], failure: str) -> Result:
    """Await `work` for at most `seconds`. Raises Violation with the message `failure` otherwise."""
    try:
        async with asyncio.timeout(seconds):
            return await work
    except Violation:
        raise
    except CorruptBatch as error:
        raise Violation(Invariant.DATA_INTEGRITY, f"{failure}: {error}") from error
    except Exception as error:
        raise Violation(Invariant.LIVENESS, f"{failure}: {error!r}") from error
