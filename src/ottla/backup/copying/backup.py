"""Runs a backup: creates restore points, rotates and expires series, and retries during outages."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import aclosing, closing, suppress
from dataclasses import dataclass
from itertools import count
from typing import Final

from msgspec.structs import replace

from ottla.backup.copying.clocks import TOLERANCE_MS, Clocks
from ottla.backup.copying.credentials import Credentials
from ottla.backup.copying.series import Series, check_cluster_id
from ottla.backup.errors import BackupError, ConcurrentWriter, DamagedObject, UnstableCluster
from ottla.backup.mirror.mirror import Mirror, MirrorStores
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.expiry import SERIES_PER_KEEP, expire
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import last_manifests
from ottla.backup.repository.repository import Repository
from ottla.backup.repository.verification import verify_next
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.restored_cluster import ClusterRestored
from ottla.client.core.settings import ClientSettings
from ottla.host.ports import StoreUnavailable
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, KafkaError
from ottla.server.core.tiering.records import RemoteSegmentMetadata

_log = logging.getLogger("ottla.backup")
_SERIES_MS: Final = 30 * 86_400_000
"""How long a series lasts when the backup is kept forever."""
_ROUNDS_PER_LISTING: Final = 120
_STEPS_OF_SINGLE_RUN: Final = 32
_WARN_AFTER_S: Final = 10.0
_GIVE_UP_AFTER_S: Final = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupOptions:
    """The options that control a backup run."""

    follows: bool = False
    interval_s: float = 5.0
    keep_ms: int | None = None
    """How long to keep a series, measured from when it started. None keeps every series forever."""
    is_keep_chosen: bool = True
    """Whether the operator chose `keep_ms`. If not, a backup with several series reports a problem."""
    needs_new_base: bool = False
    excluded: frozenset[str] = frozenset()
    """The topics to exclude from the backup."""
    mirror: MirrorStores | None = None
    """The stores for mirroring tiered storage. If None, tiered topics are copied and restored like any other
    topic."""
    excess_bytes_min: int = 16 * 1024 * 1024
    """A compacted partition is recopied once its copy exceeds the size of its log both by 50% and by this
    many bytes."""
    controller_settings: ClientSettings | None = None
    progress: ProgressCallback = no_progress


class Backup:
    """A backup process that writes to a repository.

    `on_point` is called with the manifest of each new restore point.
    """

    def __init__(
        self,
        cluster: Cluster,
        repository: Repository,
        options: BackupOptions,
        on_point: Callable[[Manifest], Awaitable[None]],
    ) -> None:
        self._cluster = cluster
        self._repository = repository
        self._options = options
        self._on_point = on_point
        self._credentials = Credentials(cluster, options.controller_settings or cluster.settings)
        self._clocks = Clocks(cluster)
        self._began_ms = 0
        self._current: Manifest | None = None
        """A manifest from the series that is receiving restore points. Only older series may expire."""
        self._mirror = options.mirror and Mirror(
            cluster, repository, options.mirror, excluded=options.excluded, keep_ms=options.keep_ms
        )
        self._listing: asyncio.Task[None] | None = None
        self._expiry_failure = ""
        self._omissions: list[str] = []
        self._expiry_warning: str | None = None
        self._problem = ""
        """The most recently logged reason why a restore point couldn't be created."""

    async def run(self) -> None:
        """Create one restore point, or follow the cluster until cancelled. Raises BackupError."""
        options = self._options
        background = []
        if self._cluster.view.cluster_id:  # otherwise a different cluster would be reported as replaced
            check_cluster_id(self._cluster.view, self._repository.cluster_id)
        with suppress(StoreUnavailable):  # the tasks below will report the outage
            await self._repository.check_writable(series=0)
            if self._mirror:
                await self._mirror.claim()

        if options.follows:
            background.append(self._keep_expiring())
        if self._mirror and options.follows:
            background.append(self._mirror.follow(options.interval_s))
        elif self._mirror:
            await self._mirror.catch_up(_STEPS_OF_SINGLE_RUN, options.progress)

        tasks = [asyncio.create_task(work) for work in (self._write(), *background)]
        try:
            await next(iter(asyncio.as_completed(tasks)))  # background tasks only finish if they fail
        finally:
            for task in tasks:
                task.cancel()

        await self._expire()

    async def _write(self) -> None:
        conflict: ConcurrentWriter | None = None
        while True:
            try:
                current, unfinished = await self._last_manifests()
                self._clocks.last_point_ms = current.point_ms if current else 0
                await self._clocks.refresh()
                self._began_ms = self._began_ms or self._clocks.now_ms()

                if conflict and any(
                    last and last.writer_began_ms < self._began_ms for last in (current, unfinished)
                ):
                    break
                conflict = None

                self._current = current
                if not self._options.follows:
                    with suppress(StoreUnavailable):  # `run` retries the expiry later, and raises then
                        await self._expire()  # free up space in case the store is full
                await self._continue_series(current, unfinished)
                if not self._options.follows:
                    return
            except ConcurrentWriter as error:
                _log.warning("Another backup has written to this URL.")
                conflict = error
            except (StoreUnavailable, DamagedObject) as error:  # the next attempt replaces a corrupt series
                if not self._options.follows:
                    raise
                self._report(str(error))
                await asyncio.sleep(self._options.interval_s)
        raise conflict

    async def _last_manifests(self) -> tuple[Manifest | None, Manifest | None]:
        """Return the last manifests of the current series and of a newer, unfinished base.

        The current series is the newest one that contains a restore point. Either result may be None.
        """
        unfinished = None
        try:
            async with aclosing(last_manifests(self._repository)) as manifests:
                async for last in manifests:
                    await self._repository.check_listing(last)
                    if last.point_count:
                        return last, unfinished
                    unfinished = unfinished or last
        except DamagedObject as damage:
            _log.warning("%s The backup is starting a new base.", damage)
        return None, unfinished

    async def _continue_series(self, current: Manifest | None, unfinished: Manifest | None) -> None:
        """Keep adding restore points to the current series until a new base replaces it."""
        if current is None:
            await self._copy_base(unfinished)
            return

        base: asyncio.Task[None] | None = None
        with closing(self._open(current)) as series:
            try:
                for round_number in count(1):
                    if base is not None and base.done():
                        break

                    next_s = asyncio.get_running_loop().time() + self._options.interval_s
                    await self._verify(current, round_number)
                    await self._add_point(series, no_progress if base else self._options.progress)
                    if base is None and (unfinished or self._needs_successor(current)):
                        base = asyncio.create_task(self._copy_base(unfinished))

                    if not self._options.follows:
                        break
                    await asyncio.sleep(next_s - asyncio.get_running_loop().time())
                if base:
                    await base
            finally:
                for task in (base, self._listing):
                    if task is not None:
                        task.cancel()
                self._listing = None

    async def _verify(self, last: Manifest, round_number: int) -> None:
        """Verify the next part of a series, at a limited rate.

        If an object is corrupt, the series is marked for replacement by a new base.
        """
        if last.damage:
            return
        try:
            self._check_listing(last, round_number)
            steps = 1 if self._options.follows else _STEPS_OF_SINGLE_RUN
            await verify_next(self._repository, last, steps)
        except DamagedObject as damage:
            # Don't mistake an unmounted store for corruption.
            await self._repository.check_present(last.series)
            last.damage = f"{damage} Restore points may depend on it until a new base is complete."

    def _check_listing(self, last: Manifest, round_number: int) -> None:
        """Periodically list the series in the background, and re-raise any error from that task.

        Listing a month's objects can take minutes, which must not delay restore points.
        """
        listing = self._listing
        if listing is None and round_number % _ROUNDS_PER_LISTING == 0:
            # Pass a copy, because `last` advances before its next objects are stored.
            self._listing = asyncio.create_task(self._repository.check_listing(replace(last)))
        elif listing is not None and listing.done():
            self._listing = None
            listing.result()

    async def _copy_base(self, last: Manifest | None) -> None:
        if last is None or self._needs_successor(last):
            number = max(await self._repository.series(), default=0) + 1
            last = Manifest(number, series_began_ms=self._clocks.now_ms(), writer_began_ms=self._began_ms)
            await self._repository.append(last, b"")

        with closing(self._open(last)) as series:
            await self._add_point(series, self._options.progress)
        if not self._options.follows:  # otherwise the previous series is still being written
            self._current = last

    async def _keep_expiring(self) -> None:
        """Delete old series in a background loop.

        This runs separately from the writer because it can take minutes, and because it matters most when the
        store is full.
        """
        while True:
            await asyncio.sleep(self._options.interval_s)
            try:
                await self._expire()
                self._expiry_failure = ""
            except StoreUnavailable as error:
                self._expiry_failure = str(error)

    async def _expire(self) -> None:
        keep_ms = self._options.keep_ms
        is_same_cluster = self._cluster.view.cluster_id == self._repository.cluster_id
        if not (keep_ms and self._current and is_same_cluster) or self._clocks.problem:
            return

        try:
            warning = await expire(
                self._repository, self._current, keep_ms, self._clocks.now_ms(), self._expire_mirror
            )
        except StoreUnavailable as error:
            raise StoreUnavailable(f"Old copies can't be deleted. {error}") from None

        if warning and warning != self._expiry_warning:
            _log.warning("%s", warning)
        self._expiry_warning = warning

    async def _expire_mirror(self) -> None:
        if self._mirror is None:
            return

        listed: dict[bytes, RemoteSegmentMetadata] = {}
        try:
            async for last in last_manifests(self._repository):
                listed |= {copy.id: copy for copy in (await self._repository.history(last)).copies}
            await self._mirror.expire(listed.values())
        except DamagedObject:
            pass  # retried when the corrupt series is deleted
        except KafkaError as error:
            raise StoreUnavailable(str(error)) from None

    def _erasure_warnings(self, last: Manifest) -> list[str]:
        """Return a warning if the backup is retaining erased records for longer than `--keep` allows."""
        keep_ms = self._options.keep_ms
        if not self._options.is_keep_chosen and last.series > 1:
            # Neither default is safe, but refusing to run would leave the cluster without a backup.
            return ["Older full copies keep erased records. Add --keep 30d, for example, or --keep forever."]
        if keep_ms and last is self._current and self._clocks.now_ms() - last.series_began_ms > keep_ms:
            return ["The newest full copy is older than --keep, so erased records stay in the backup."]
        return [self._expiry_failure] if self._expiry_failure else []

    def _needs_successor(self, last: Manifest) -> bool:
        """Return whether the series that ends with `last` must be replaced by a new base."""
        options = self._options
        if last.damage or (options.needs_new_base and last.series_began_ms < self._began_ms):
            return True

        length_ms = _SERIES_MS if options.keep_ms is None else options.keep_ms // SERIES_PER_KEEP
        now_ms = self._clocks.now_ms()
        is_from_future = last.point_ms > now_ms + TOLERANCE_MS  # both clocks were wrong
        return not self._clocks.problem and (is_from_future or now_ms - last.series_began_ms >= length_ms)

    def _open(self, last: Manifest) -> Series:
        last.writer_began_ms = self._began_ms
        return Series(
            self._cluster,
            self._credentials,
            self._clocks,
            self._repository,
            last,
            excluded=self._options.excluded,
            mirror=self._mirror,
            excess_bytes_min=self._options.excess_bytes_min,
            is_only_series=self._current is None,
        )

    async def _add_point(self, series: Series, progress: ProgressCallback) -> None:
        await self._retry_point(series, progress)

        omissions = series.manifest.restore_point.omissions
        for omission in omissions:
            if omission not in self._omissions:
                _log.warning("%s", omission)
        self._omissions = omissions

        if self._problem:
            _log.warning("The backup resumed creating restore points.")
            self._problem = ""
        await self._on_point(series.manifest)

    async def _retry_point(self, series: Series, progress: ProgressCallback) -> None:
        loop = asyncio.get_running_loop()
        failing_s = 0.0
        failures = 0

        while True:
            began_s = loop.time()
            try:
                return await series.add_point(progress, self._erasure_warnings(series.manifest))
            except ClusterRestored:
                raise BackupError("The cluster was restored. Start its backup with a new URL.") from None
            except (UnstableCluster, Disconnected, CallTimedOut, ApiError) as error:
                if failing_s >= _GIVE_UP_AFTER_S and not self._options.follows:
                    raise BackupError(f"Could not create a restore point. {error}") from None
                if failing_s >= _WARN_AFTER_S:
                    self._report(
                        "A broker is not responding."
                        if isinstance(error, Disconnected | CallTimedOut)
                        else str(error)
                    )

            failures += 1
            await self._cluster.back_off(failures)
            failing_s += min(loop.time() - began_s, _WARN_AFTER_S)  # a long attempt still made progress

    def _report(self, problem: str) -> None:
        if problem != self._problem:
            _log.warning("The backup can't create a restore point and will retry. %s", problem)
        self._problem = problem
