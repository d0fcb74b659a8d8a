"""One cluster's backup, mirror and standbys, and their faults."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from ottla.backup.copying.backup import Backup, BackupOptions
from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.held_points import HeldPoints
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.standby import Standby
from ottla.server.config.tiering import store_settings
from ottla.server.core.tiering.layout import LOG, MANIFEST
from ottla.sim.cluster.members import Members
from ottla.sim.disk import SimDisk
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.chain.levels import LEVELS
from tests.sim.scenarios.object_store import SimStore

KEEP_S: Final = 24
WINDOW_S: Final = 6
EXCESS_BYTES: Final = 20_000
_INTERVAL_S: Final = 1.0
_SCRUB_S: Final = 10.0
"""A standby validates all its segments within this time."""


class Remains(NamedTuple):
    """The state that survives the simultaneous loss of the first site and the backup's store."""

    time_s: float
    disks: list[dict[str, bytes]]
    mirror: dict[str, bytes]
    shared_points: list[int]


class CountingStore(SimStore):
    """A store that counts the remote segments which are written although it has them."""

    repeats = 0

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        self.repeats += key.removesuffix(LOG) + MANIFEST in self.objects
        await super().put(key, parts)


class SecondSite:
    """Each machine of `members` has a standby here, with the same configuration."""

    def __init__(self, world: SimWorld, members: Members, tier: SimStore) -> None:
        self.store = SimStore()
        self.mirror = CountingStore()
        self.disks = [SimDisk(world.loop, world.random, world.trace) for _ in members.machines]
        self.omissions = ["The backup has no restore point yet."]
        self.green_moments: list[Remains] = []
        self._world = world
        self._members = members
        self.stores = MirrorStores(store_settings(members.brokers[0].config.values), tier, self.mirror)
        self._backup: asyncio.Task[None] | None = None
        self._standbys: dict[int, tuple[Standby, asyncio.Task[None]]] = {}
        self._scrubbed_s = 0.0

    def node(self, index: int) -> NodeToRestore:
        config = self._members.machines[index].config
        return NodeToRestore(config, Mount(self.disks[index]), object_store=self.mirror)

    async def start(self) -> None:
        self.repository = await Repository.open_or_create(self.store, None, self._members.cluster_id)
        for index in range(len(self.disks)):
            self._start_standby(index)
        await self._world.random.choice([self.restart_backup, self._name_wrong_tier])()

    def problems(self) -> list[str]:
        """Return all reasons why the backup or a standby is not green. Raises the error of a process."""
        for task in (self._backup, *(task for _, task in self._standbys.values())):
            if task and task.done():
                task.result()
        return [*self.omissions, *filter(None, (standby.problem() for standby, _ in self._standbys.values()))]

    def remains(self) -> Remains:
        held = (set(HeldPoints(self.node(index)).times()) for index in range(len(self.disks)))
        disks = [disk.contents("/") for disk in self.disks]
        shared = list(filter(self._promises_history, sorted(set.intersection(*held))))
        return Remains(self._world.loop.time(), disks, dict(self.mirror.objects), shared)

    def _promises_history(self, time_ms: int) -> bool:
        """A green standby can still hold an earlier point that names its missing history."""
        point = HeldPoints(self.node(0)).point(time_ms).manifest.restore_point
        return not any("lacks history" in omission for omission in point.omissions)

    async def restart_backup(self, keep_s: int = KEEP_S) -> None:
        await self._run_backup(self.stores, keep_s)

    async def _run_backup(self, stores: MirrorStores | None, keep_s: int = KEEP_S) -> None:
        await _end(self._backup)
        options = BackupOptions(follows=True, interval_s=_INTERVAL_S, keep_ms=1000 * keep_s, mirror=stores)
        self._backup = asyncio.create_task(self._back_up(replace(options, excess_bytes_min=EXCESS_BYTES)))

    async def inject_faults(self, seconds: float) -> None:
        """Disturb stores and processes, and note the moments at which all is green nevertheless."""
        random = self._world.random
        clock = self._world.loop.time
        faults = [self.restart_backup, self._restart_standby, self._cut_off_store, self._roll_back]
        faults += random.sample([self._lose_newest_series, self._damage_standby, self._restart_standby], 1)
        faults += random.sample([self._name_wrong_tier, self._forget_mirror], 1)
        self.store.faults = self.mirror.faults = random
        end_s = clock() + seconds
        while clock() < end_s:
            await random.choice(faults)()
            await asyncio.sleep(random.uniform(0, 3))
            if (
                not self.problems()
                and clock() > self._scrubbed_s
                and (remains := self.remains()).shared_points
            ):
                self.green_moments.append(remains)
        self.store.faults = self.mirror.faults = None

    async def damage_both(self) -> None:
        """Damage a segment of the chain in the mirror, and a segment of a standby."""
        keys = [key for key in self.mirror.objects if key.startswith(LEVELS) and key.endswith(LOG)]
        for key in self._world.random.sample(keys, min(1, len(keys))):
            self.mirror.objects[key] = self.mirror.objects[key][::-1]
        await self._damage_standby()

    async def _back_up(self, options: BackupOptions) -> None:
        async def on_point(point: Manifest) -> None:
            self.omissions = point.restore_point.omissions

        cluster = self._members.connect("backup")
        try:
            await Backup(cluster, self.repository, options, on_point).run()
        finally:
            await cluster.close()

    def _start_standby(self, index: int) -> None:
        brokers = [machine.config.node_id for machine in self._members.brokers]
        standby = Standby(
            partial(Repository.open, self.store, None), [self.node(index)], brokers, 1000 * WINDOW_S
        )
        self._standbys[index] = standby, asyncio.create_task(standby.run(interval_s=_INTERVAL_S))

    async def _restart_standby(self) -> None:
        random = self._world.random
        index = random.randrange(len(self.disks))
        standby, task = self._standbys[index]
        await _end(task)
        if random.random() < 0.3:
            await standby.close()
        random.choice([self.disks[index].kill, self.disks[index].cut_power])()
        await asyncio.sleep(random.uniform(0, 3))
        self._start_standby(index)
        if self._world.loop.time() < self._scrubbed_s + 3:  # its pass begins again
            self._scrubbed_s = self._world.loop.time() + _SCRUB_S

    async def _name_wrong_tier(self) -> None:
        await self._misconfigure_backup(MirrorStores(self.stores.settings, SimStore(), self.mirror))

    async def _forget_mirror(self) -> None:
        await self._misconfigure_backup(None)

    async def _misconfigure_backup(self, stores: MirrorStores | None) -> None:
        await self._run_backup(stores)
        await asyncio.sleep(self._world.random.uniform(1, 4))
        await self.restart_backup()

    async def _cut_off_store(self) -> None:
        store = self._world.random.choice([self.store, self.mirror])
        store.is_available = False
        await asyncio.sleep(self._world.random.uniform(0, 5))
        store.is_available = True

    async def _roll_back(self) -> None:
        snapshot = dict(self.store.objects)
        await asyncio.sleep(self._world.random.uniform(1, 4))
        self.store.objects = snapshot

    async def _lose_newest_series(self) -> None:
        objects = self.store.objects
        newest = max((key[:6] for key in objects if key[0].isdecimal()), default="none")
        self.store.objects = {key: content for key, content in objects.items() if not key.startswith(newest)}

    async def _damage_standby(self) -> None:
        random = self._world.random
        disk = self.disks[-1]
        segments = {path: data for path, data in disk.contents("/").items() if path.endswith(LOG) and data}
        for path in random.sample(sorted(segments), min(5, len(segments))):
            if random.random() < 0.5:
                disk.flip(path, len(segments[path]) - 1, bit=0)
            else:
                disk.remove(path)
        self._scrubbed_s = self._world.loop.time() + _SCRUB_S


async def _end(task: asyncio.Task[None] | None) -> None:
    if task is not None:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
