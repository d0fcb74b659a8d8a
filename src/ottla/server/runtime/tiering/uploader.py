"""Uploads one partition's segments to the object store (`RLMCopyTask`)."""

import asyncio
import logging
from functools import partial
from typing import Final

from ottla.host.ports import Entropy, File
from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import batches, validate
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.leader_epochs import EpochStart, encode_epochs
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.layout import Indexes
from ottla.server.core.tiering.policy import ClosedSegment
from ottla.server.core.tiering.records import CopyState, PartitionId, RemoteSegmentMetadata
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.tiering.tier import Tier

_log = logging.getLogger("org.apache.kafka.server.log.remote.storage.RemoteLogManager")
_VERIFIED_BYTES: Final = 128 * 1024
"""How many bytes to verify before yielding to the event loop."""


class Uploader:
    """Uploads one segment at a time.

    After a failure, the uploader retries the same remote segment, so that an outage doesn't leave many
    abandoned segments behind. The methods raise PeerUnavailable and StoreUnavailable.
    """

    def __init__(self, partition: Partition, partition_id: PartitionId, tier: Tier, entropy: Entropy) -> None:
        self._partition = partition
        self._id = partition_id
        self._tier = tier
        self._entropy = entropy
        self.current: RemoteSegmentMetadata | None = None
        """The segment being uploaded, once announced. It becomes FINISHED when its objects are complete, and
        may then have readers."""

    async def settle(self, catalog: Catalog) -> None:
        """Stop tracking the current upload if the catalog has recorded its outcome."""
        copy = self.current
        if copy is not None and (state := catalog.state_of(copy)) is not CopyState.STARTED:
            if state is not CopyState.FINISHED:  # another leader may have deleted it before the upload
                await self._tier.objects.delete([copy])
            self.current = None

    async def abandon(self) -> None:
        """Abandon the current upload. Call `settle` first.

        The upload's metadata record is removed once another upload replaces it.
        """
        copy = self.current
        if copy is not None and copy.state is CopyState.STARTED:
            await self._tier.objects.delete([copy])
        self.current = None

    async def copy(self, closed: ClosedSegment) -> None:
        """Upload a segment. May also raise log errors, or LogGone if this broker is no longer the leader."""
        log = self._partition.log
        metadata = self._tier.metadata
        async with self._tier.objects.upload_slots:
            copy, indexes = await complete(log.read_when_cached(partial(self._describe, log, closed)))
            current = self.current
            if current is None or current != copy._replace(id=current.id, state=current.state):
                await self.abandon()
                await self._verify(log, closed)
                current = copy._replace(id=self._entropy.uuid())
                await metadata.announce(current)
                self.current = current

            if current.state is CopyState.STARTED:
                await self._tier.objects.upload(current, indexes, partial(self._read, log, closed))
                self.current = current._replace(state=CopyState.FINISHED)

        await metadata.update([current], CopyState.FINISHED)
        _log.info("Copied %020d.log of %s to remote storage", current.base_offset, self._id)

    def _describe(self, log: PartitionLog, closed: ClosedSegment) -> tuple[RemoteSegmentMetadata, Indexes]:
        self._check(log, closed)
        segment, end_offset = closed
        segment.transactions.verify()  # the upload replaces every replica's index
        prefix = log.prefix_before(end_offset)
        indexes = Indexes(
            offset=_content(segment.index.file),
            timestamp=_content(segment.time_index.file),
            producer_snapshot=prefix.producer_snapshot,
            leader_epoch=encode_epochs(prefix.epochs),
            transaction=b"" if segment.transactions.file is None else _content(segment.transactions.file),
        )

        # Messages from before Kafka 0.11 have no epoch, but a remote segment needs one.
        epochs = log.epochs.between(segment.base_offset, end_offset) or [EpochStart(0, segment.base_offset)]
        copy = RemoteSegmentMetadata(
            partition=self._id,
            id=b"",
            base_offset=segment.base_offset,
            end_offset=end_offset,
            size=segment.size,
            max_timestamp=segment.largest_timestamp,
            epochs=tuple(epochs),
            has_aborts=bool(indexes.transaction),
            last_write_ms=segment.last_write_ms,
        )
        return copy, indexes

    async def _verify(self, log: PartitionLog, closed: ClosedSegment) -> None:
        """Raise CorruptBatch if the segment is corrupt.

        A corrupt upload must not replace the followers' valid copies of the segment.
        """
        end = Offset(closed.end_offset)

        def verify_from(offset: int) -> int:
            self._check(log, closed)
            start = Offset(max(offset, log.log_start_offset))
            found = log.read(start, _VERIFIED_BYTES, end_offset=end, min_one_message=True)
            data = found.read()
            for position, header in batches(data):
                validate(data, position, header)
            return found.next_offset if data else end

        offset: int = closed.segment.base_offset
        try:
            while offset < end:
                offset = await complete(log.read_when_cached(partial(verify_from, offset)))
                await asyncio.sleep(0)
        except CorruptBatch as error:
            raise CorruptBatch(
                f"{closed.segment.file.path} is corrupt: {error}. Make another replica the leader of "
                f"{self._id}."
            ) from None

    async def _read(self, log: PartitionLog, closed: ClosedSegment, position: int, size: int) -> bytes:
        def read() -> bytes:
            self._check(log, closed)
            return closed.segment.file.read(position, size)

        try:
            return await complete(log.read_when_cached(read))
        except OSError as error:  # otherwise, this would be mistaken for a store error
            self._partition.disk_failed("reading records of", error)
            raise LogGone from error

    def _check(self, log: PartitionLog, closed: ClosedSegment) -> None:
        """Raise LogGone unless this broker still leads the tiered log and the segment is unchanged."""
        following = log.segments.higher(closed.segment.base_offset)
        is_unchanged = (
            closed.segment in log.segments and following and following.base_offset == closed.end_offset
        )
        is_leading = self._partition.leader is not None and self._partition.log is log
        if not (is_unchanged and is_leading and log.config.remote_storage_enable):
            raise LogGone


def _content(file: File) -> bytes:
    return file.read(0, file.size())
