"""Copies each remote segment from the cluster's store to the mirror once, and keeps it intact.

The mirror is listed every hour and read back continuously. Missing or damaged segments are copied again.
"""

import asyncio
import logging
from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import AsyncIterator, Container, Iterable
from contextlib import asynccontextmanager
from math import inf
from typing import Final, NamedTuple

from ottla.backup.errors import BackupError
from ottla.backup.gathering import gather_all
from ottla.backup.mirror.claims import CLAIMS, Claimant
from ottla.backup.mirror.cluster_catalog import ClusterCatalog
from ottla.backup.mirror.stores import delete_all, has_topic, keys_of, open_tier, segment_keys
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.repository import Repository
from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.ports import current_ports
from ottla.host.ports import ObjectStore
from ottla.protocol.errors import KafkaError
from ottla.server.config.tiering import StoreSettings
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.tiering.layout import CorruptRemoteSegment, UndecryptableCopy
from ottla.server.core.tiering.records import CopyState, PartitionId, RemoteSegmentMetadata

_log = logging.getLogger("ottla.backup")
_LISTING_INTERVAL_S: Final = 3600
_STALLED_S: Final = 900
_PREFIX_TIMEOUT_S: Final = 30
_CONCURRENT_COPIES: Final = 8
_BLOCKS_PER_STEP: Final = 8


class MirrorStores(NamedTuple):
    """The cluster's tiered store, the broker settings needed to read it, and the mirror's store."""

    settings: StoreSettings
    source: ObjectStore
    target: ObjectStore
    takes_over: bool = False
    """Whether to claim the mirror even if it belongs to another backup of the cluster."""
    requires_encryption: bool = False
    """Whether to withhold the segments that the brokers uploaded without encryption."""


class Mirror:
    """Maintains a backup's mirror. Store and cluster failures are only reported through `problems`."""

    def __init__(
        self,
        cluster: Cluster,
        repository: Repository,
        stores: MirrorStores,
        *,
        excluded: Container[str],
        keep_ms: int | None,
    ) -> None:
        """Raises ConfigException if the key pairs can't be read."""
        self.catalog = ClusterCatalog(cluster)
        self.copies = defaultdict[PartitionId, dict[bytes, RemoteSegmentMetadata]](dict)
        """The mirrored segments, keyed by partition and id. This includes only segments that have been listed
        by the cluster or by one of this process's series."""
        self.pending: dict[PartitionId, list[RemoteSegmentMetadata]] = {}
        """The segments waiting to be transferred, oldest first."""
        self.in_use: dict[int, Iterable[RemoteSegmentMetadata]] = {}
        """The segments that each series' upcoming restore points will list."""
        self.outage = ""
        """The reason why the last attempt to use the stores failed, or an empty string."""
        self._cluster = cluster
        self._cluster_id = repository.cluster_id
        self._claimant = Claimant(stores.target, repository, keep_ms, takes_over=stores.takes_over)
        self._excluded = excluded
        self._stores = stores
        self._store = stores.target
        self._source = open_tier(stores.settings, stores.source)
        self._target = open_tier(stores.settings._replace(key_prefix=""), stores.target)
        self._seen: set[bytes] = set()
        """The ids of all segments in `copies`, `pending`, `_failures` and `_withheld`."""
        self._failures: dict[RemoteSegmentMetadata, str] = {}
        self._withheld: dict[PartitionId, list[RemoteSegmentMetadata]] = {}
        """The segments that must not be mirrored, because they aren't encrypted."""
        self._undecryptable: set[RemoteSegmentMetadata] = set()
        """The segments in `pending` and `_failures` that this process has no key pair for."""
        self._absent: set[PartitionId] = set()
        """The partitions whose topic was entirely missing from the cluster's store when a transfer last
        failed."""
        self._unverified: list[RemoteSegmentMetadata] = []
        self._verified_blocks = 0
        """The number of blocks read so far from the last segment in `_unverified`."""
        self._listed_s = -inf
        self._clock = asyncio.get_running_loop().time
        self._progress_s = self._clock()

    @property
    def is_available(self) -> bool:
        return self._listed_s > -inf and not self.outage

    def problems(self) -> list[str]:
        """Return a message for each reason why history is missing from the mirror."""
        problems = []
        if self.outage or self._clock() - self._progress_s > _STALLED_S:
            problems.append(f"The history is not mirrored. {self.outage or 'A store is not responding.'}")
        if self._failures:
            count = len(self._failures)
            problems.append(
                f"The mirror is missing {count} of the remote segments. {min(self._failures.values())}"
            )
        if self._withheld:
            problems.append(
                "Some remote segments are not mirrored, because they aren't encrypted and the backup's key "
                "wouldn't protect them. To mirror them anyway, add --allow-unencrypted-mirror. To encrypt "
                "future segments, set rsm.config.encryption.enabled on the brokers and in the --tier file."
            )

        if not self._undecryptable.isdisjoint(self._failures):
            problems.append(
                "Full copies are waiting for a key pair. Add it to the --tier file, and restart the backup."
            )
        if any(copy.partition in self._absent for copy in self._failures):
            problems.append(
                "Full copies are waiting because the --tier store has no segments for a tiered topic. "
                "Check its URL, prefix and mount. If the segments are lost permanently, delete their "
                "records."
            )
        return problems

    def is_topic_missing(self, partition: PartitionId) -> bool:
        """Return whether a transfer failed and the whole topic is missing from the cluster's store.

        This suggests that the wrong store is configured.
        """
        return partition in self._absent and any(copy.partition == partition for copy in self._failures)

    def withholds(self, partition: PartitionId) -> bool:
        """Return whether some of a partition's segments aren't mirrored because they are unencrypted."""
        return partition in self._withheld

    def expects_more(self, partition: PartitionId) -> bool:
        """Return whether the cluster may still hold segments of this partition that aren't mirrored."""
        lacks_key = any(copy.partition == partition for copy in self._undecryptable)
        return not self.is_available or partition in self.pending or lacks_key

    async def follow(self, interval_s: float) -> None:
        """Keep the mirror up to date until the task is cancelled."""
        while True:
            await self.catch_up(verified_steps=1)
            await asyncio.sleep(interval_s)

    async def catch_up(self, verified_steps: int, progress: ProgressCallback = no_progress) -> None:
        """Verify about 8 MiB per step, then transfer all new segments, newest first in each partition."""
        async with self._attempt():
            await self._check_owner()
            if self._clock() - self._listed_s >= _LISTING_INTERVAL_S:
                await self._reconcile()
            await self._verify(verified_steps * _BLOCKS_PER_STEP)

            await self._find_new()
            if self._failures:
                await self._transfer(next(iter(self._failures)))
            self._note_progress()

            completed = 0
            while self.pending:
                completed += await self._transfer_newest()
                progress(completed, completed + sum(map(len, self.pending.values())))
                await self._check_owner()
                await self._find_new()

    async def refresh(self) -> None:
        """Add the cluster's newest segments to `pending`."""
        if self.is_available:
            async with self._attempt():
                await self._find_new()

    def adopt(self, copies: Iterable[RemoteSegmentMetadata]) -> None:
        """Track the segments that a series lists.

        This lets later series keep those segments even if the cluster loses track of them.
        """
        for copy in copies:
            if copy.id not in self._seen:
                self._seen.add(copy.id)
                self.copies[copy.partition][copy.id] = copy

    async def prefix(self, copy: RemoteSegmentMetadata) -> RemotePrefix | None:
        """Return the log's state at the end of a mirrored segment, or None if it can't be read now."""
        async with self._attempt(), asyncio.timeout(_PREFIX_TIMEOUT_S):
            try:
                return await self._target.prefix(copy, start=0)
            except CorruptRemoteSegment as damage:
                self._repair(copy, damage)
        return None

    async def expire(self, listed: Iterable[RemoteSegmentMetadata]) -> None:
        """Delete the segments that are neither in `listed` nor in the cluster. Raises KafkaError."""
        await self._check_owner()
        if await self._claimant.is_shared():
            _log.warning(
                "Erased records stay in the mirror until the previous backup's --keep period has passed. "
                "If you have deleted that backup, delete all objects in %s/ in the mirror except the last "
                "one.",
                CLAIMS,
            )
            return

        keys = await segment_keys(self._store)
        await self.catalog.catch_up()
        await self._check_owner()  # again, because a listing can take minutes

        kept = {
            copy.id: copy
            for copies in (listed, self.catalog.copies(), *self.in_use.values())
            for copy in copies
        }
        for copy in self._mirrored():
            if copy.id not in kept:
                del self.copies[copy.partition][copy.id]
                self._seen.discard(copy.id)

        await delete_all(self._store, keys - {key for copy in kept.values() for key in keys_of(copy)})

    async def claim(self) -> None:
        """Claim the mirror for this backup, or check that our claim still holds.

        Raises:
            BackupError: If the mirror belongs to another backup.
            StoreUnavailable: If the store can't be reached.
        """
        await self._claimant.check()

    async def _check_owner(self) -> None:
        if (await self._cluster.refresh([])).cluster_id != self._cluster_id:
            raise BackupError("The brokers belong to another cluster.")
        await self.claim()

    @asynccontextmanager
    async def _attempt(self) -> AsyncIterator[None]:
        try:
            yield
        except (KafkaError, TimeoutError) as error:
            self.outage = str(error) or "The mirror is not responding."

    def _note_progress(self) -> None:
        self.outage = ""
        self._progress_s = self._clock()

    def _mirrored(self) -> list[RemoteSegmentMetadata]:
        return [copy for copies in self.copies.values() for copy in copies.values()]

    async def _reconcile(self) -> None:
        """List the mirror to find out which segments it really holds, and retry all failed transfers."""
        keys = await segment_keys(self._store)
        await self.catalog.catch_up()
        self.adopt(filter(self._is_wanted, self.catalog.copies()))
        self._transfer_again([copy for copy in self._mirrored() if not keys.issuperset(keys_of(copy))])
        self._enqueue(self._failures)
        self._withheld = {
            partition: unexpired
            for partition, copies in self._withheld.items()
            if (unexpired := list(filter(self.catalog.is_finished, copies)))
        }
        self._listed_s = self._clock()

    async def _find_new(self) -> None:
        await self.catalog.catch_up()
        new = (copy for copy in self.catalog.pop_changed() if copy.id not in self._seen)
        self._enqueue(filter(self._is_wanted, new))

    def _is_wanted(self, copy: RemoteSegmentMetadata) -> bool:
        return copy.state is CopyState.FINISHED and copy.partition.topic not in self._excluded

    def _repair(self, copy: RemoteSegmentMetadata, damage: CorruptRemoteSegment) -> None:
        """Queue an unreadable segment to be transferred again.

        A corrupt wrapped key can't be distinguished from a missing key pair.
        """
        if isinstance(damage, UndecryptableCopy) and copy.id in self.copies[copy.partition]:
            self._undecryptable.add(copy)
        self._transfer_again([copy])

    def _transfer_again(self, copies: Iterable[RemoteSegmentMetadata]) -> None:
        self._enqueue(copy for copy in copies if self.copies[copy.partition].pop(copy.id, None))

    def _enqueue(self, copies: Iterable[RemoteSegmentMetadata]) -> None:
        for copy in sorted(copies, key=_end):
            self._seen.add(copy.id)
            insort(self.pending.setdefault(copy.partition, []), copy, key=_end)

    async def _transfer_newest(self) -> int:
        """Transfer each partition's newest pending segments, and return how many there were."""
        slots = asyncio.Semaphore(_CONCURRENT_COPIES)

        async def transfer(copy: RemoteSegmentMetadata) -> None:
            async with slots:
                await self._transfer(copy)

            waiting = self.pending[copy.partition]
            del waiting[waiting.index(copy, bisect_left(waiting, copy.end_offset, key=_end))]
            if not waiting:
                del self.pending[copy.partition]
            self._note_progress()

        depth = max(1, 4 * _CONCURRENT_COPIES // len(self.pending))
        newest = [copy for waiting in self.pending.values() for copy in reversed(waiting[-depth:])]
        await gather_all(map(transfer, newest))
        return len(newest)

    async def _transfer(self, copy: RemoteSegmentMetadata) -> None:
        try:
            is_allowed = not self._stores.requires_encryption or await self._source.is_encrypted(copy)
            if is_allowed:
                await self._source.mirror(copy, self._store)
        except CorruptRemoteSegment as damage:
            if await has_topic(self._stores.source, self._stores.settings.key_prefix, copy):
                self._absent.discard(copy.partition)
            else:
                self._absent.add(copy.partition)

            await self.catalog.catch_up()
            self._failures.pop(copy, None)  # move it to the back, so that retries rotate
            if not self.catalog.is_finished(copy):  # the segment has expired
                self._undecryptable.discard(copy)
                return
            self._failures[copy] = str(damage)
            if isinstance(damage, UndecryptableCopy):
                self._undecryptable.add(copy)
        else:
            self._undecryptable.discard(copy)
            self._failures.pop(copy, None)
            if is_allowed:
                self.copies[copy.partition][copy.id] = copy
            else:
                self._withheld.setdefault(copy.partition, []).append(copy)

    async def _verify(self, blocks: int) -> None:
        """Verify the next `blocks` blocks.

        Each pass starts at a random segment, so that short runs also cover every segment eventually.
        """
        if not self._unverified and (copies := self._mirrored()):
            first = current_ports().entropy.below(len(copies))
            self._unverified = copies[first:] + copies[:first]

        while self._unverified and blocks > 0:
            copy = self._unverified[-1]
            try:
                stored = await self._target.open(copy)
                for number in range(self._verified_blocks, stored.manifest.block_count)[:blocks]:
                    await self._target.block(copy, stored, number)
                    self._verified_blocks += 1
                    blocks -= 1
                if self._verified_blocks < stored.manifest.block_count:
                    return
            except CorruptRemoteSegment as damage:
                self._repair(copy, damage)
                blocks -= 1

            self._unverified.pop()
            self._verified_blocks = 0


def _end(copy: RemoteSegmentMetadata) -> int:
    return copy.end_offset
