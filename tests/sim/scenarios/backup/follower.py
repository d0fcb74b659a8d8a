"""Backup processes that are killed at random times."""

import asyncio
from random import Random
from typing import Any

from ottla.backup.copying.backup import Backup, BackupOptions
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import CallTarget
from ottla.client.core.settings import ClientSettings
from ottla.protocol.wire.message import Message
from ottla.sim.cluster.members import Members
from tests.sim.scenarios.object_store import SimStore

_MEAN_LIFE_S = 10.0
_INTERVAL_S = 1.0
_DELAYED_SHARE = 0.05
_DELAY_MAX_S = 0.6
_NEW_BASE_SHARE = 0.2


class _DelayingCluster(Cluster):
    """Delays some requests, so that whole transactions happen between the readings of two partitions."""

    random: Random

    async def request(self, to: CallTarget, request: Message, **options: Any) -> Any:
        if self.random.random() < _DELAYED_SHARE:
            await asyncio.sleep(self.random.uniform(0, _DELAY_MAX_S))
        return await super().request(to, request, **options)


class FollowingBackup:
    """Runs one backup process after the other, and a last backup when the faults have ended."""

    def __init__(self, members: Members, store: SimStore, random: Random) -> None:
        self._members = members
        self._store = store
        self._random = random
        self.reported_points: set[tuple[int, int]] = set()
        """The series and number of each restore point that a process has reported."""
        self.stopping = False

    async def run(self) -> None:
        repository = await Repository.open_or_create(self._store, None, self._members.cluster_id)
        self._store.faults = self._random
        while not self.stopping:
            needs_new_base = self._random.random() < _NEW_BASE_SHARE
            options = BackupOptions(follows=True, interval_s=_INTERVAL_S, needs_new_base=needs_new_base)
            process = asyncio.create_task(self._run_process(repository, options))
            await asyncio.wait([process], timeout=self._random.uniform(0, 2 * _MEAN_LIFE_S))
            if not process.cancel():
                process.result()
            await asyncio.wait([process])
        self._store.faults = None
        await self._run_process(repository, BackupOptions())

    async def _run_process(self, repository: Repository, options: BackupOptions) -> None:
        settings = ClientSettings(**self._members.settings("backup"))
        cluster = _DelayingCluster(settings.addresses, settings)
        cluster.random = self._random
        try:
            await Backup(cluster, repository, options, self._on_point).run()
        finally:
            await cluster.close()

    async def _on_point(self, manifest: Manifest) -> None:
        self.reported_points.add((manifest.series, manifest.number))
        if self.stopping and self._store.faults:
            await asyncio.Event().wait()  # the chain is idle, so more restore points would all be equal
