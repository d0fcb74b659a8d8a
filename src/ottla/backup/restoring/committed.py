"""Reads a restore point's records the way a `read_committed` consumer would."""

from collections.abc import AsyncIterator, Container

from ottla.backup.errors import BackupError, DamagedObject
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batches import Reading, restored_batches
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches, validate
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import Record, records
from ottla.server.core.tiering.history import spans_between
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.spans import Span
from ottla.server.runtime.tiering.objects import Objects


class CommittedRecords:
    """Reads the committed records in a set of topics. Call `find_aborted` first, and then `read`."""

    def __init__(
        self,
        repository: Repository,
        manifest: Manifest,
        topics: Container[str],
        about: str | None = None,
        mirror: Objects | None = None,
    ) -> None:
        """Prepare to read `topics` at the restore point in `manifest`.

        If `about` is given, `topics` must store group positions, and only the positions in the `about` topic
        are guaranteed to be complete. `mirror` is required for topics with mirrored history.
        """
        self._mirror = mirror
        self._repository = repository
        self._manifest = manifest
        wanted = {partition: copy for partition, copy in manifest.copies() if partition.topic in topics}
        self._with_history = {partition: copy for partition, copy in wanted.items() if copy.has_history}
        numbers = manifest.steps_of({partition.topic for partition in wanted} if about is None else [about])
        self._reading = Reading(numbers, {copy.id: copy.start_offset for copy in wanted.values()})
        self._aborted: set[tuple[TopicPartition, int | None]] = set()
        """The first offset of each aborted transaction."""

    async def find_aborted(self, progress: ProgressCallback = no_progress) -> None:
        async for partition, batch, header, first_offset in self._batches(progress):
            if header.is_control and (marker := end_transaction(batch, 0, header)) and marker.committed:
                self._aborted.discard((partition, first_offset))
            elif first_offset is not None:
                self._aborted.add((partition, first_offset))

    async def read(
        self, progress: ProgressCallback = no_progress
    ) -> AsyncIterator[tuple[TopicPartition, Record]]:
        async for partition, batch, header, first_offset in self._batches(progress):
            if not header.is_control and (partition, first_offset) not in self._aborted:
                start_offset = self._manifest.copy_of(partition).log_start_offset
                for record in records(batch, 0, header):
                    if record.offset >= start_offset:
                        yield partition, record

    async def _batches(
        self, progress: ProgressCallback
    ) -> AsyncIterator[tuple[TopicPartition, memoryview, BatchHeader, int | None]]:
        """Yield each batch, along with its transaction's first offset if it is part of one."""
        first_offsets: dict[tuple[TopicPartition, int], int] = {}
        async for partition, run in self._runs(progress):
            for position, header in batches(run):
                first_offset = None
                if header.is_control:
                    first_offset = first_offsets.pop((partition, header.producer_id), None)
                elif header.is_transactional:
                    first_offset = first_offsets.setdefault(
                        (partition, header.producer_id), header.base_offset
                    )
                yield partition, memoryview(run)[position:], header, first_offset

    async def _runs(self, progress: ProgressCallback) -> AsyncIterator[tuple[TopicPartition, Buffer]]:
        if self._with_history:
            async for partition, batch in self._mirrored_batches(progress):
                yield partition, batch
        async for _, partition, run in restored_batches(
            self._repository, self._manifest, self._reading, progress
        ):
            yield partition, run

    async def _mirrored_batches(
        self, progress: ProgressCallback
    ) -> AsyncIterator[tuple[TopicPartition, bytes]]:
        if self._mirror is None:
            raise BackupError(
                f"The history of {min(self._with_history).topic} is in the mirror. Add --tier FILE, with a "
                "broker's settings for the mirror."
            )

        history = await self._repository.history(self._manifest)
        spans: list[tuple[TopicPartition, Span]] = []
        for partition, copy in self._with_history.items():
            partition_id = self._manifest.id_of(partition)
            listed = (remote for remote in history.copies if remote.partition == partition_id)
            partition_spans = spans_between(
                listed, history.prefixes[copy.id].epochs, copy.log_start_offset, copy.start_offset
            )
            spans += [(partition, span) for span in partition_spans]

        for count, (partition, span) in enumerate(spans, 1):
            try:
                async for batch in _batches_of(self._mirror, partition, span):
                    yield partition, batch
            except CorruptBatch as error:
                self._repository.report_damage(DamagedObject(str(error)))
            progress(count, len(spans))


async def _batches_of(mirror: Objects, partition: TopicPartition, span: Span) -> AsyncIterator[bytes]:
    if span.copy is None:
        raise CorruptRemoteSegment(
            f"The mirror is missing offsets {span.start} to {span.end - 1} of {partition}."
        )

    stored = await mirror.open(span.copy)
    data = b""
    for number in range(stored.manifest.block_count):
        data += await mirror.block(span.copy, stored, number)
        end = 0
        for position, header in batches(data):
            validate(data, position, header)
            end = position + header.size
            if span.start <= header.last_offset < span.end:
                yield data[position:end]
        data = data[end:]
