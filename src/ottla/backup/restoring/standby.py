"""Keeps a standby cluster's directories up to date, so that it can be promoted without the backup."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import aclosing, suppress
from itertools import islice
from typing import Final

from ottla.backup.copying.clocks import TOLERANCE_MS
from ottla.backup.errors import BackupError, DamagedObject
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest, MirroredHistory
from ottla.backup.repository.points import format_point_time, last_manifests
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batch_loader import fill, is_stored
from ottla.backup.restoring.checkpoint import Target
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import check_backup, check_nodes, claim, require_claim
from ottla.backup.restoring.space import check_space
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.backup.restoring.tier_check import TierCheck
from ottla.client.runtime.ports import wall_ms
from ottla.host.ports import StoreUnavailable

WINDOW_MS: Final = 3_600_000
AGE_MAX_MS: Final = 15 * 60_000
"""The age at which the standby counts as behind. Even an idle cluster gets a restore point every five
minutes."""
_SCRUB_STEPS: Final = 32
_log = logging.getLogger("ottla.backup")


class Standby:
    """Follows a backup, and holds every restore point within a time window.

    Use `restore_nodes` to promote its directories. The standby never moves back to an older restore point,
    whatever happens to the backup's store. Any method may also raise OSError.
    """

    def __init__(
        self,
        open_backup: Callable[[], Awaitable[Repository]],
        nodes: Sequence[NodeToRestore],
        brokers: Sequence[int] | None,
        window_ms: int = WINDOW_MS,
    ) -> None:
        """`brokers` lists all the standby cluster's brokers, and defaults to the brokers in the backup."""
        self._open_backup = open_backup
        self._repository: Repository | None = None
        self._brokers = brokers
        self._window_ms = window_ms
        self._stages = [StagedLogs(node) for node in nodes]
        self._is_open = False
        self._newest: NewCluster | None = None
        self._scrubbing: Iterator[None] = iter(())
        self._tier_checks: list[TierCheck] = []
        self._tier_problem = "The standby has not checked its directories yet."

    @property
    def point(self) -> Manifest | None:
        """The newest restore point that the directories hold."""
        return self._newest.manifest if self._newest else None

    def problem(self) -> str | None:
        """Return a problem that would affect a promotion now, or None.

        It is a problem if the promotion would fail, or would lose more than a few minutes of data.
        """
        if self._newest is None:
            return "The standby has no restore point yet."
        point_ms = self._newest.manifest.point_ms
        if abs(wall_ms() - point_ms) > AGE_MAX_MS:
            return f"The standby is behind: its latest restore point is from {format_point_time(point_ms)}."
        return self._lack(self._newest) or self._tier_problem or None

    async def run(self, progress: ProgressCallback = no_progress, interval_s: float = 5) -> None:
        """Follow the backup until cancelled. BackupError is raised only while no restore point is held."""
        await self._resume()
        logged = ""
        while True:
            problem = ""
            try:
                await self.catch_up(no_progress if self.point else progress)
            except (StoreUnavailable, BackupError) as error:
                if not (self.point or isinstance(error, StoreUnavailable | DamagedObject)):
                    raise
                self._repository = None
                problem = f"The standby is falling behind and will retry. {error}"

            await self.scrub_next()
            if (problem := problem or self.problem() or "") != logged:
                _log.warning("%s", problem or "The standby is ready.")
            logged = problem
            await asyncio.sleep(interval_s)

    async def catch_up(self, progress: ProgressCallback = no_progress) -> None:
        """Load all new restore points, and rebuild corrupt logs. Raises KafkaError or StorageError."""
        await self._resume()
        if self._is_open:
            for stage in self._stages:
                require_claim(stage.node)

        repository = self._repository = self._repository or await self._open_backup()
        check_backup(repository, self._stages)
        repository.remembers_lengths = bool(self.point and await is_stored(repository, Target.of(self.point)))

        for series, number in await self._new_points(repository):
            point = await repository.manifest(series, number)
            if self._newest and self._newest.manifest.history_object == point.history_object:
                cluster = self._cluster_at(point, self._newest.history)
            else:
                cluster = self._cluster_at(point, await repository.history(point))

            if not self._is_open:
                check_nodes(cluster, [stage.node for stage in self._stages], is_standby=True)
                await check_space(repository, cluster, self._stages)
                await self._open()

            await fill(repository, cluster, self._stages, progress)
            self._newest = cluster
            for stage in self._stages:
                await stage.keep_window(point.point_ms - self._window_ms, point.point_ms)

    async def scrub_next(self) -> None:
        """Validate the next part of the logs, and open the next segment in the mirror."""
        if self._newest is None:
            return

        if len(list(islice(self._scrubbing, _SCRUB_STEPS))) < _SCRUB_STEPS:
            self._scrubbing = (step for stage in self._stages for step in stage.scrub())
        for stage in self._stages:
            if stage.promotion_problem(self._newest):
                # Record the problem on disk, in case we're killed before a promotion.
                await stage.save()

        self._tier_checks = self._tier_checks or [
            TierCheck(stage.node, mirror_of=stage.checkpoint.cluster_id, is_standby=True)
            for stage in self._stages
        ]
        problems = await asyncio.gather(*(check.problem(self._newest) for check in self._tier_checks))
        self._tier_problem = max(problems)

    async def close(self) -> None:
        """Close the logs cleanly, so that the next process doesn't have to recover them."""
        if self._is_open:
            for stage in self._stages:
                await stage.save(closes=True)

    async def _resume(self) -> None:
        """Resume from the restore points that an earlier process left on disk, without using the store."""
        held = self._stages[-1].held
        if self._is_open or not held.times():
            return

        with suppress(BackupError):  # the next restore point will replace a corrupt one
            point = held.point(held.times()[-1]).manifest
            self._newest = self._cluster_at(point, held.history(point))
        if self._newest:
            check_nodes(self._newest, [stage.node for stage in self._stages], is_standby=True)
            await self._open()

    async def _open(self) -> None:
        for stage in self._stages:
            claim(stage)
            await stage.open()
        self._is_open = True

    async def _new_points(self, repository: Repository) -> list[tuple[int, int]]:
        """Return the series and manifest number of each restore point to load, oldest first.

        We load every new point in the window, because a promotion needs a point that all the machines hold.
        """
        async with aclosing(last_manifests(repository)) as lasts:
            last = await anext((last async for last in lasts if last.point_count), None)
        if self._newest is None or (last and _is_misdated(self._newest.manifest, last)):
            return [(last.series, last.point_number)] if last else []

        held_ms = self._newest.manifest.point_ms
        if last is None or last.point_ms < held_ms:
            raise StoreUnavailable(
                f"The backup has not created a restore point since {format_point_time(held_ms)}."
            )
        if self._lack(self._newest):
            return [(last.series, last.point_number)]

        points = []
        first_ms = last.point_ms - self._window_ms
        while last.point_ms > held_ms:
            points.append((last.series, last.point_number))
            if last.point_ms <= first_ms:  # the state at the start of the window
                break
            last = await repository.manifest(last.series, last.point_number - 1)
        return points[::-1]

    def _cluster_at(self, point: Manifest, history: MirroredHistory) -> NewCluster:
        return NewCluster(point, self._brokers or point.restore_point.brokers, label="", history=history)

    def _lack(self, cluster: NewCluster) -> str:
        return max(stage.promotion_problem(cluster) for stage in self._stages)


def _is_misdated(held: Manifest, stored: Manifest) -> bool:
    """Return whether a held restore point is dated in the future.

    Our own clock is only trusted if the store's latest restore point agrees with it.
    """
    now_ms = wall_ms()
    return now_ms - AGE_MAX_MS <= stored.point_ms <= now_ms + TOLERANCE_MS < held.point_ms
