"""Applies mishaps to copies of a healthy backup and mirror: deleted objects, a second backup and a missing
key pair."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import suppress
from random import Random
from typing import Final

from ottla.backup.copying.backup import Backup, BackupOptions
from ottla.backup.errors import BackupError
from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.mirror.stores import keys_of
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point, last_manifests, restore_points
from ottla.backup.repository.repository import Repository
from ottla.backup.verification import is_restorable, verify
from ottla.server.core.tiering.layout import OWNER
from ottla.sim.cluster.members import Members
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.object_store import SimStore
from tests.sim.scenarios.recovery.second_site import SecondSite

_SECOND_BACKUP_S: Final = 4
_FULL_COPY_S: Final = 15
"""Without its key pair, the backup needs several rounds to try every segment before a full copy can end."""


class Mishaps:
    """Checks that `backup verify` passes only if all needed objects exist, and that no backup drops any."""

    def __init__(self, members: Members, second: SecondSite, random: Random) -> None:
        self._members = members
        self._second = second
        self._random = random
        self._store = SimStore()
        self._mirror = SimStore()
        self._stores = second.stores._replace(target=self._mirror)

    async def run(self) -> None:
        for mishap in (self._delete_objects, self._start_second_backup, self._withhold_key_pair):
            self._store.objects = dict(self._second.store.objects)
            self._mirror.objects = dict(self._second.mirror.objects)
            await mishap(await Repository.open(self._store, None))

    async def _delete_objects(self, repository: Repository) -> None:
        """Delete one needed object of each kind in turn."""
        if not is_restorable(await verify(repository, mirror=self._mirror)):
            raise Violation(Invariant.LIVENESS, "a healthy backup fails its verification")
        by_kind = defaultdict[str, list[tuple[SimStore, str]]](list)
        async for store, key in self._needed(repository):
            kind = key.split("/")[1] if store is self._store else key.rpartition(".")[2]
            by_kind[kind].append((store, key))
        for objects in by_kind.values():
            store, key = self._random.choice(objects)
            content = store.objects.pop(key)
            mirror = self._mirror if self._random.random() < 0.8 else None
            if is_restorable(await verify(repository, mirror=mirror)):
                raise Violation(Invariant.VERIFIED_BACKUP, f"the verification passes without {key}")
            store.objects[key] = content

    async def _start_second_backup(self, repository: Repository) -> None:
        other = await Repository.open_or_create(SimStore(), None, repository.cluster_id)
        stores = self._stores._replace(takes_over=self._random.random() < 0.5)
        with suppress(BackupError):
            await self._follow(other, stores, keep_ms=1_000, duration_s=_SECOND_BACKUP_S)
        async for store, key in self._needed(repository):
            if key not in store.objects:
                raise Violation(Invariant.COMPLETE_HISTORY, f"a second backup has deleted {key}")

    async def _withhold_key_pair(self, repository: Repository) -> None:
        """Make a full copy with the settings that the brokers had before they got their key pair."""
        if not self._stores.settings.key_pairs:
            return
        before = await _segments_of(repository, await find_point(repository))
        settings = self._stores.settings._replace(key_pairs={}, key_pair_id=None)
        stores = self._stores._replace(settings=settings)
        await self._follow(repository, stores, keep_ms=None, duration_s=_FULL_COPY_S)
        if dropped := before - await _segments_of(repository, await find_point(repository)):
            raise Violation(Invariant.COMPLETE_HISTORY, f"a full copy has dropped {min(dropped)}")

    async def _needed(self, repository: Repository) -> AsyncIterator[tuple[SimStore, str]]:
        """Yield the objects that the points of `backup list` need, in the backup and in the mirror."""
        segments = {OWNER}
        async for last in last_manifests(repository):
            async for point in restore_points(repository, [last]):
                yield self._store, f"{point.series:06}/manifests/{point.number - 1:010}"
                segments |= await _segments_of(repository, point)
                for key in filter(None, (point.data_object, point.history_object)):
                    yield self._store, key
        for key in sorted(segments):
            yield self._mirror, key

    async def _follow(
        self, repository: Repository, stores: MirrorStores, *, keep_ms: int | None, duration_s: float
    ) -> None:
        options = BackupOptions(
            follows=True, interval_s=1, keep_ms=keep_ms, needs_new_base=True, mirror=stores
        )
        cluster = self._members.connect("other-backup")
        backup = Backup(cluster, repository, options, on_point=lambda _: asyncio.sleep(0))
        try:
            with suppress(TimeoutError):
                await asyncio.wait_for(backup.run(), duration_s)
        finally:
            await cluster.close()


async def _segments_of(repository: Repository, point: Manifest) -> set[str]:
    return {key for copy in point.remote_copies(await repository.history(point)) for key in keys_of(copy)}
