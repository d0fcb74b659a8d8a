"""Manages a tiered partition. Every replica frees disk space; the leader uploads and expires segments."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final

from ottla.host.ports import Entropy, StoreUnavailable
from ottla.net.backoff import Backoff
from ottla.protocol.ids import Offset
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.tiering import policy
from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.copy_list import CopyList
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.records import PartitionId, RemoteSegmentMetadata
from ottla.server.core.tiering.tiered_segments import TieredSegments
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.tiering.found_copies import FoundCopies
from ottla.server.runtime.tiering.peer_requests import PeerUnavailable
from ottla.server.runtime.tiering.scrubber import Scrubber
from ottla.server.runtime.tiering.tier import DELETIONS_MAX, Tier
from ottla.server.runtime.tiering.uploader import Uploader

_log = logging.getLogger("kafka.log.UnifiedLog")
_BACKOFF_MS: Final = 250
_QUIET_S: Final = 15
"""How long to wait before logging failed peer requests, to allow for topic creation or an election."""
_CHECKPOINT_S: Final = 60


class TieredPartition:
    """Runs the tiering work for one replica of a partition, in periodic rounds."""

    def __init__(self, partition: Partition, tier: Tier, entropy: Entropy) -> None:
        topic, index = partition.topic_partition
        self.partition = partition
        self.id = PartitionId(topic, partition.topic_id, index)
        self.needless: list[RemoteSegmentMetadata] = []
        """The remote segments that this replica still has to delete, if it is the leader."""
        self._tier = tier
        self._uploader = Uploader(partition, self.id, tier, entropy)
        self._found = FoundCopies(tier)
        self._scrubber = Scrubber(partition.topic_partition, tier)
        self._history: History | None = None
        self._history_of: tuple[PartitionLog, int] | None = None
        """The log that the history was loaded for, and its truncation count at that time."""
        self._failing_since_ms: int | None = None
        """The start time of the current run of rounds in which a request to another node has failed."""
        self._is_failing = False
        """Whether a request to another node has failed during the current round."""

    @property
    def history(self) -> History | None:
        """The remote part of the log, or None if it is not known yet."""
        log = self.partition.log
        is_current = self._history_of == (log, log.truncations)
        return self._history if is_current and self._history and self._history.is_complete else None

    @property
    def has_unreadable_history(self) -> bool:
        return self.partition.leader is not None and self._scrubber.has_failed

    @property
    def is_active(self) -> bool:
        log = self.partition.log
        return log.config.remote_storage_enable and not (log.is_deleted or self.partition.is_offline)

    def attach(self) -> None:
        """Make the partition's remote history visible to readers of its current log."""
        log = self.partition.log
        log.readable = TieredSegments(log, self._known_history, self._tier.downloads)

    async def run(self) -> None:
        """Run rounds of work until the partition leaves this broker or is no longer tiered."""
        backoff = Backoff(_BACKOFF_MS, round(self._tier.interval_s * 1000))
        failures = 0
        while self.is_active or self._uploader.current is not None:
            self._is_failing = False
            has_more = await self._attempt("Tiered topics are staying on the local disks.", self._work)

            failures = failures + 1 if self._is_failing else 0
            self._failing_since_ms = self._failing_since_ms if failures else None
            if not has_more:
                await asyncio.sleep(
                    (backoff.without_jitter_ms(failures) if failures else backoff.max_ms) / 1000
                )

    async def _work(self) -> bool:
        """Do one round of work, and return whether the next round should start immediately."""
        if not self.is_active:
            await self._release(await self._read_catalog())
            return True

        catalog, history = await self._refresh()
        self._free_disk(history)

        has_more = False
        if self.partition.leader is None:
            await self._release(catalog)
        else:
            has_more = await self._lead(catalog)

        has_found = await self._attempt(
            "Segments are staying on the local disk.", partial(self._found.find_more, history)
        )
        return has_more or has_found

    async def _lead(self, catalog: Catalog) -> bool:
        # Try both deleting and uploading: a full store still allows deletions, and a store that forbids
        # deletions still accepts uploads.
        has_deleted = await self._attempt("Expired copies remain in the store.", self._expire)
        has_copied = await self._attempt(
            "Segments are not being copied, so the disks will fill up.", partial(self._copy, catalog)
        )
        if has_deleted or has_copied:
            return True
        return await self._attempt("History is unreadable.", self._scrub)

    async def _scrub(self) -> bool:
        await self._scrubber.check_next(self._history_as_leader())
        return False

    async def _release(self, catalog: Catalog) -> None:
        """Clean up after an interrupted upload, so that no unlisted objects are left behind."""
        await self._uploader.settle(catalog)
        await self._uploader.abandon()

    async def _read_catalog(self) -> Catalog:
        return await self._tier.metadata.read(self._tier.metadata.index_of(self.id))

    async def _attempt(self, consequence: str, step: Callable[[], Awaitable[bool]]) -> bool:
        """Return the result of `step`, or False if it fails."""
        try:
            return await step()
        except LogGone:
            pass
        except PeerUnavailable as error:
            self._is_failing = True
            now_ms = self._tier.clock.mono_ms()
            self._failing_since_ms = self._failing_since_ms or now_ms
            if now_ms - self._failing_since_ms >= 1000 * _QUIET_S:
                self._tier.problems.report(consequence, error)
        except (StoreUnavailable, *UNREADABLE) as error:
            self._tier.problems.report(consequence, error)
        except OSError as error:
            self.partition.disk_failed("tiering segments of", error)
        return False

    async def _refresh(self) -> tuple[Catalog, History]:
        """Load the current history. Raises PeerUnavailable, or LogGone if tiering has stopped."""
        await complete(self.partition.preload(lambda log: [segment.largest for segment in log.segments]))
        catalog = await self._read_catalog()
        while True:
            await complete(self.partition.wait_until_settled())
            if not self.is_active:
                raise LogGone
            history = self._update_history(catalog.segments_of(self.id))
            if history.is_complete:
                return catalog, history
            await asyncio.sleep(0)

    def _update_history(self, copies: CopyList) -> History:
        log = self.partition.log
        history = self._history
        if history is None or history.copies is not copies or self._history_of != (log, log.truncations):
            history = self._history = History(log, copies)
            self._history_of = log, log.truncations

        history.update()
        if (
            history.is_complete
            and (start := policy.start_after_deletions(log, history)) > log.log_start_offset
        ):
            self.partition.advance_log_start(Offset(start))
            history.update()
        return history

    async def refresh_for_reader(self) -> bool:
        """Try to load the current history, and return whether that succeeded."""
        try:
            await self._refresh()
        except (PeerUnavailable, LogGone):  # the periodic rounds report these
            await asyncio.sleep(_BACKOFF_MS / 1000)
            return False
        return True

    def _known_history(self) -> History:
        if (history := self.history) is None:
            raise self._tier.downloads.pending(self.id, str(self.id), self.refresh_for_reader)
        return history

    def _free_disk(self, history: History) -> None:
        log = self.partition.log
        copied_end = min(self._found.end(history), self.partition.high_watermark)
        for deletion in log.delete_copied(copied_end, self._tier.clock.now()):
            _log.info(
                "[UnifiedLog partition=%s, dir=%s] Deleting segments due to %s: %s",
                self.id,
                log.directory,
                deletion.reason.value,
                deletion.base_offsets,
            )

    async def _expire(self) -> bool:
        partition = self.partition
        log = partition.log
        history = self._history_as_leader()
        now_ms = self._tier.clock.now().wall_ms
        start = Offset(policy.start_after_retention(log, history, partition.high_watermark, now_ms))

        current = self._uploader.current
        self.needless = [
            copy
            for copy in policy.deletable_remote_segments(history, start)
            if current is None or copy.id != current.id
        ]
        needless = self.needless[:DELETIONS_MAX]

        if start > log.log_start_offset or needless:
            # Persist the new start offset first, so that a crash can't restore an old start offset whose
            # objects are gone.
            is_durable = asyncio.Event()
            partition.advance_log_start(start, is_durable.set)
            with suppress(TimeoutError):  # the directory has failed
                async with asyncio.timeout(_CHECKPOINT_S):
                    await is_durable.wait()
            if needless and is_durable.is_set():
                await self._tier.delete(needless)
                del self.needless[:DELETIONS_MAX]
        return len(needless) == DELETIONS_MAX

    async def _copy(self, catalog: Catalog) -> bool:
        await self._uploader.settle(catalog)
        partition = self.partition
        history = self._history_as_leader()
        now_ms = self._tier.clock.now().wall_ms
        due = policy.due_for_copy(partition.log, history, partition.last_stable_offset, now_ms)

        if due:
            await self._uploader.copy(due[0])
        return bool(due)

    def _history_as_leader(self) -> History:
        history = self.history
        if history is None or self.partition.leader is None or not self.is_active:
            raise LogGone
        return history
