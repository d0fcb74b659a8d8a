"""Lets a series rely on the mirror for the older records in tiered partitions."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Iterator
from math import inf
from typing import Final

from ottla.backup.copying.leaders import Leaders
from ottla.backup.errors import UnstableCluster
from ottla.backup.mirror.mirror import Mirror
from ottla.backup.repository.manifest import Manifest, MirroredHistory, PartitionCopy
from ottla.backup.repository.repository import Repository
from ottla.client.core.admin.offsets import EARLIEST_LOCAL
from ottla.protocol.ids import Offset, TopicPartition
from ottla.server.core.log.leader_epochs import EpochStart
from ottla.server.core.log.producers import snapshots as producer_snapshots
from ottla.server.core.log.producers.entry import NO_OFFSET
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.tiering.history import spans_between
from ottla.server.core.tiering.records import PartitionId, RemoteSegmentMetadata
from ottla.server.core.tiering.spans import Span

_LIST_BYTES_PER_S: Final = 1000
"""Limits how often a long segment list is updated, because every change rewrites the whole list."""
_INTERVAL_MAX_S: Final = 3600


class SeriesHistory:
    """Maintains the list of mirrored segments that a series relies on.

    The list only grows, so its latest version is valid for every restore point in the series.
    """

    def __init__(
        self,
        mirror: Mirror,
        leaders: Leaders,
        repository: Repository,
        last: Manifest,
        *,
        is_only_series: bool,
    ) -> None:
        """Continue the history of the series that ends with `last`.

        A base normally waits for the mirror to be complete. If the backup has no other series, the base goes
        ahead and reports what is missing.
        """
        self._mirror = mirror
        self._leaders = leaders
        self._repository = repository
        self._manifest = last
        self._is_only_series = is_only_series
        self._is_loaded = False
        self._written = MirroredHistory()
        self._listed: dict[bytes, RemoteSegmentMetadata] = {}
        self._prefixes: dict[int, RemotePrefix] = {}
        self._holes: dict[int, list[Span]] = {}
        """The offsets that are covered by neither the series nor its segment list, keyed by copy id."""
        self._due_s = -inf
        self._interval_s = 0.0
        self._awaits_mirror = False
        """Whether the list is missing segments that the mirror had yet to receive."""
        mirror.in_use[last.series] = self._listed.values()

    def close(self) -> None:
        self._mirror.in_use.pop(self._manifest.series, None)

    def omissions(self) -> Iterator[str]:
        yield from self._mirror.problems()
        yield from describe_holes(self._manifest, self._holes)

    async def update(self, partitions: list[TopicPartition]) -> None:
        """If an update is due, advance these partitions' start offsets past their mirrored segments.

        Call this before catching up, so that no listed segment is newer than the next restore point.

        Raises:
            UnstableCluster: A base must wait for the mirror.
        """
        if not (partitions or self._manifest.history_object or self._prefixes):
            return

        await self._load()
        now_s = asyncio.get_running_loop().time()
        local_starts = await self._leaders.offsets(partitions, EARLIEST_LOCAL)
        is_base = not self._manifest.point_count
        is_behind = any(
            self._manifest.copy_of(part).end_offset < start for part, start in local_starts.items()
        )
        has_completed = self._awaits_mirror and self._mirror.is_available and not self._mirror.pending
        if not (is_base or is_behind or has_completed or now_s >= self._due_s):
            return

        self._due_s = -inf  # if this fails, write the list before any further manifest
        await self._mirror.refresh()
        for partition, local_start in local_starts.items():
            await self._advance(partition, local_start)
            if is_base and self._manifest.copy_of(partition).end_offset < local_start:
                raise UnstableCluster(
                    " ".join(["A full copy is waiting for the mirror.", *self._mirror.problems()])
                )

        await self._write()
        self._awaits_mirror = any(self._holes.values()) and bool(
            self._mirror.pending or not self._mirror.is_available
        )
        self._due_s = now_s + self._interval_s

    async def _load(self) -> None:
        if not self._is_loaded:
            self._written = await self._repository.history(self._manifest)
            self._listed.update((copy.id, copy) for copy in self._written.copies)
            self._prefixes = dict(self._written.prefixes)
            self._mirror.adopt(self._written.copies)
            self._is_loaded = True

    async def _write(self) -> None:
        tiered = [copy.id for _, copy in self._manifest.copies() if copy.has_history]
        self._prefixes = {copy_id: self._prefixes[copy_id] for copy_id in tiered}
        count = self._mirror.catalog.partition_count or self._written.metadata_partitions
        history = MirroredHistory(list(self._listed.values()), dict(self._prefixes), count)

        if history != self._written or not self._manifest.history_object:
            size = await self._repository.write_history(self._manifest, history)
            self._interval_s = min(size / _LIST_BYTES_PER_S, _INTERVAL_MAX_S)
            self._written = history

    async def _advance(self, partition: TopicPartition, local_start: int) -> None:
        copy = self._manifest.copy_of(partition)
        partition_id = self._manifest.id_of(partition)
        is_behind = copy.end_offset < local_start
        prefix = None
        if copy.start_offset < local_start or (copy.has_history and copy.lacks_producers):
            prefix = await self._find_prefix(partition, max(local_start, copy.start_offset))

        mirrored = [
            remote
            for remote in self._mirror.copies[partition_id].values()
            if remote.end_offset > copy.log_start_offset
        ]
        self._listed.update((remote.id, remote) for remote in mirrored)

        is_first_base = self._is_only_series and not self._manifest.point_count
        # Only a later base needs to wait, because the series that it replaces may have read the missing
        # records from a broker's disk.
        is_later_base = not (self._is_only_series or self._manifest.point_count)
        waits_for_store = is_later_base and self._mirror.is_topic_missing(partition_id)
        if self._mirror.withholds(partition_id):
            may_skip = is_first_base  # waiting would leave the cluster without any restore point
        else:
            may_skip = not (waits_for_store or self._mirror.expects_more(partition_id))

        if prefix and ((is_behind and is_first_base) or not _holes(mirrored, prefix, copy.start_offset)):
            self._start_after(copy, prefix, last_epoch=prefix.epochs[-1].epoch if prefix.epochs else -1)
            copy.lacks_producers = False
        elif is_behind and may_skip:
            # The missing segments are lost or withheld, so there is nothing to wait for.
            self._start_after(copy, prefix or _prefix_without_producers(mirrored, local_start), last_epoch=-1)
            copy.lacks_producers = prefix is None
        elif copy.has_history and copy.lacks_producers:  # late segments reveal more epochs
            listed = (remote for remote in self._listed.values() if remote.partition == partition_id)
            self._prefixes[copy.id] = _prefix_without_producers(listed, copy.start_offset)

        if copy.has_history:
            self._holes[copy.id] = _holes(mirrored, self._prefixes[copy.id], copy.log_start_offset)

    async def _find_prefix(self, partition: TopicPartition, local_start: int) -> RemotePrefix | None:
        """Return the shortest mirrored prefix that reaches the leader's local log.

        The copy starts after this prefix, as a new follower's log would.
        """
        mirrored = self._mirror.copies[self._manifest.id_of(partition)].values()
        reaching = [remote for remote in mirrored if remote.end_offset >= local_start]
        for remote in sorted(reaching, key=lambda remote: remote.end_offset):
            if (
                self._mirror.is_available
                and await self._leaders.epoch_end(partition, remote.epochs[-1].epoch) >= remote.end_offset
                and (prefix := await self._mirror.prefix(remote))
            ):
                return prefix
        return None

    def _start_after(self, copy: PartitionCopy, prefix: RemotePrefix, last_epoch: int) -> None:
        self._prefixes[copy.id] = prefix
        copy.start_offset = prefix.end
        producers = producer_snapshots.decode(prefix.producer_snapshot)

        if copy.end_offset < prefix.end:
            copy.end_offset = prefix.end
            copy.last_batch_epoch = last_epoch
            copy.open_transactions = {
                producer.producer_id: producer.transaction_start
                for producer in producers
                if producer.transaction_start != NO_OFFSET
            }

        ids = (producer.producer_id for producer in producers)
        self._manifest.producer_id_max = max([self._manifest.producer_id_max, *ids])


def find_holes(manifest: Manifest, history: MirroredHistory) -> dict[int, list[Span]]:
    """Return the offsets covered by neither a series nor its mirrored segments, keyed by copy id."""
    listed = defaultdict[PartitionId, list[RemoteSegmentMetadata]](list)
    for remote in history.copies:
        listed[remote.partition].append(remote)

    holes = {}
    for partition, copy in manifest.copies():
        if copy.has_history:
            remotes = listed[manifest.id_of(partition)]
            epochs = history.prefixes[copy.id].epochs
            spans = spans_between(remotes, epochs, copy.log_start_offset, copy.start_offset)
            holes[copy.id] = [span for span in spans if span.copy is None]
    return holes


def describe_holes(manifest: Manifest, holes_by_copy: dict[int, list[Span]]) -> Iterator[str]:
    """Yield a warning for each partition that is missing history that hasn't expired yet."""
    for partition, copy in manifest.copies():
        if holes := [hole for hole in holes_by_copy.get(copy.id, ()) if hole.end > copy.log_start_offset]:
            yield (
                f"The backup lacks history of {partition} between the offsets {holes[0].start} and "
                f"{holes[-1].end - 1}, which is not in the mirror."
            )
        elif copy.has_history and copy.lacks_producers:  # the segment arrived late, and couldn't be read yet
            yield (
                f"The backup lacks history of {partition}: it doesn't know yet which transactions were open "
                f"at offset {copy.start_offset}, so their aborted records would be restored as committed."
            )


def _holes(copies: Iterable[RemoteSegmentMetadata], prefix: RemotePrefix, start: int) -> list[Span]:
    return [span for span in spans_between(copies, prefix.epochs, start, prefix.end) if span.copy is None]


def _prefix_without_producers(copies: Iterable[RemoteSegmentMetadata], end: int) -> RemotePrefix:
    """Reconstruct a prefix whose last segment is lost, as far as the other segments allow.

    The epochs start at offset 0, because a broker treats missing offsets before the first epoch as expired.
    """
    epochs = [EpochStart(0, 0)]
    for entry in sorted({entry for copy in copies for entry in copy.epochs if entry.start_offset < end}):
        if entry.epoch > epochs[-1].epoch:
            epochs = [*(earlier for earlier in epochs if earlier.start_offset < entry.start_offset), entry]
    return RemotePrefix(Offset(0), Offset(end), epochs, bytes(producer_snapshots.SnapshotContent().encode()))
