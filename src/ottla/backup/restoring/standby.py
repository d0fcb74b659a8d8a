"""Keeps the directories of a standby cluster up to date, so that a restore reads only the newest objects."""

import asyncio
import logging
from collections.abc import Sequence
from contextlib import aclosing
from typing import Final

from ottla.backup.errors import DamagedObject
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import last_manifests
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.filling import fill
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.nodes import NodeToRestore, check_nodes, claim, remove_other_series, select
from ottla.backup.restoring.space import check_space
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.client.runtime.ports import wall_ms
from ottla.host.ports import StoreUnavailable

_INTERVAL_S: Final = 5
_log = logging.getLogger("ottla.backup")


class Standby:
    """Follows a backup. `restore_nodes` on the same directories promotes the standby.

    A new base is copied beside the current series while the backup writes it, and then replaces that series.
    """

    def __init__(
        self,
        repository: Repository,
        nodes: Sequence[NodeToRestore],
        brokers: Sequence[int] | None,
        delay_ms: int = 0,
    ) -> None:
        """`brokers` are all brokers of the standby cluster. Default: those of the backup."""
        self._repository = repository
        self._nodes = nodes
        self._brokers = brokers
        self._delay_ms = delay_ms
        self._stages: dict[int, list[StagedLogs]] = {}
        """By series."""
        self._is_claimed = False
        self.point: Manifest | None = None
        """The latest restore point that the directories have."""

    async def run(self, progress: ProgressCallback = no_progress) -> None:
        """Follow until cancelled, also through outages of the store. Raises BackupError and OSError."""
        self._repository.remembers_lengths = True
        problem = ""
        while True:
            try:
                await self.catch_up(no_progress if self.point else progress)
            except (StoreUnavailable, DamagedObject) as error:  # the backup replaces a damaged series
                if str(error) != problem:
                    _log.warning("The standby falls behind, and keeps trying. %s", error)
                problem = str(error)
            else:
                if problem:
                    _log.warning("The standby follows the backup again.")
                problem = ""
            await asyncio.sleep(_INTERVAL_S)

    async def catch_up(self, progress: ProgressCallback = no_progress) -> None:
        """Copy everything that is new. Raises BackupError and OSError."""
        lasts = await self._last_manifests()
        if not lasts or not lasts[-1].point_count:
            if self.point is not None:  # an unmounted store looks like one without a restore point
                await self._repository.check_present(self.point.series)
            return
        point = await self._repository.manifest(lasts[-1].series, lasts[-1].point_number)
        cluster = NewCluster(point, self._brokers or point.restore_point.brokers, label="")
        if not self._is_claimed:
            check_nodes(self._repository, cluster, self._nodes)
            await check_space(self._repository, cluster, self._nodes, is_final=False)
            claim(self._nodes)
            self._is_claimed = True
        await self._follow(point, cluster, progress)
        self.point = point
        series = {last.series for last in lasts}
        self._stages = {number: stages for number, stages in self._stages.items() if number in series}
        remove_other_series(self._nodes, series)
        for unfinished in lasts[:-1]:
            await self._follow(unfinished, cluster, no_progress)

    async def close(self) -> None:
        """Close the logs, so that the next process need not recover them. Raises OSError."""
        for stages in self._stages.values():
            for stage in stages:
                await stage.save(closes=True)

    async def _last_manifests(self) -> list[Manifest]:
        """Return the ends of the bases without a restore point, and then of the series that has one."""
        lasts = []
        at_ms = wall_ms() - self._delay_ms if self._delay_ms else None
        async with aclosing(last_manifests(self._repository, at_ms)) as manifests:
            async for last in manifests:
                lasts.append(last)
                if last.point_count:
                    break
        return lasts

    async def _follow(self, manifest: Manifest, cluster: NewCluster, progress: ProgressCallback) -> None:
        stages = self._stages.pop(manifest.series, None)  # logs that are half opened must not be closed
        stages = await select(self._repository, cluster, self._nodes, manifest, is_final=False, stages=stages)
        self._stages[manifest.series] = stages
        await fill(self._repository, manifest, stages, progress, is_final=False)
        for stage in stages:
            stage.follow_starts()
