"""The clients in a chain: a key producer, the group that copies the keys, and a consumer that reads every
level."""

import asyncio
from collections.abc import Callable
from itertools import count
from typing import Any, Final

from ottla.client import Producer
from ottla.sim.world import SimWorld
from tests.sim.scenarios.chain.levels import LEVELS, PARTITIONS, LevelReader
from tests.sim.scenarios.chain.member import CopyingMember
from tests.sim.scenarios.faults import within

_MEMBERS: Final = ("a", "b", "c")
_MEAN_PAUSE_S = 0.1
_MEAN_TIME_BETWEEN_FAULTS_S = 4.0
_READ_WITHIN_S = 60.0


class Chain:
    """Copies keys from level to level, while members are stopped, killed, frozen and disconnected."""

    def __init__(self, settings: Callable[[str], dict[str, Any]], world: SimWorld) -> None:
        self._settings = settings
        self._world = world
        self._random = world.random
        self._numbers = count(1)
        self._is_copied = False
        """Whether the last key has reached the last level."""
        self.key_count = 0
        self.stopping = False

    async def run(self) -> None:
        reader = LevelReader(self._settings("reader"))
        await reader.start()
        await asyncio.gather(self._write(), self._read(reader), *map(self._run_members, _MEMBERS))
        await reader.finish(self.key_count)

    async def rewind_to(self) -> None:
        """Check all levels from their start. Raises Violation."""
        reader = LevelReader(self._settings("second-reader"))
        await reader.start()
        await within(_READ_WITHIN_S, reader.finish(self.key_count), "the chain could not be read again")

    async def _write(self) -> None:
        producer = Producer(**self._settings("source"))
        await producer.start(wait=False)
        while not self.stopping:
            key = self.key_count
            self.key_count += 1
            await producer.enqueue(LEVELS[0], b"", key=b"%d" % key, partition=key % PARTITIONS)
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))
        await producer.close()

    async def _read(self, reader: LevelReader) -> None:
        while not (self.stopping and reader.has_read(self.key_count)):
            await reader.read()
        self._is_copied = True

    async def _run_members(self, name: str) -> None:
        """Run a member, and start a new member whenever the previous one has exited."""
        while not self._is_copied:
            host = f"{name}{next(self._numbers)}"
            # Reusing an id aborts the earlier member's transaction. Otherwise that transaction times out.
            transactional_id = self._random.choice([name, name, host])
            await self._inject_faults(
                CopyingMember(host, transactional_id, self._settings(host), self._world)
            )

    async def _inject_faults(self, member: CopyingMember) -> None:
        """Inject faults until the member has exited. No fault begins after `stopping` is set."""
        while not (self._is_copied or member.running.done()):
            member.has_faulty_handler = not self.stopping
            pause_s = self._random.uniform(0, 2 * _MEAN_TIME_BETWEEN_FAULTS_S)
            await asyncio.wait([member.running], timeout=pause_s)
            if self.stopping or member.running.done():
                continue
            match self._random.choice(["stop", "kill", "freeze", "disconnect"]):
                case "stop":
                    break
                case "kill":
                    member.kill()
                    return
                case "freeze":
                    await member.freeze()
                case "disconnect":
                    member.disconnect()
        await member.stop()
