"""Reads the records of a restore point as a consumer with `read_committed` would."""

from collections.abc import AsyncIterator, Container

from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batches import Reading, restored_batches
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.records import Record, records


class CommittedRecords:
    """The committed records of some topics. Call `find_aborted` first, and then `read`."""

    def __init__(
        self, repository: Repository, manifest: Manifest, topics: Container[str], about: str | None = None
    ) -> None:
        """With `about`, `topics` hold positions, and only the positions in that topic are complete."""
        self._repository = repository
        self._manifest = manifest
        wanted = {partition: copy for partition, copy in manifest.copies() if partition.topic in topics}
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
                start_offset = self._manifest.copy_of(partition).start_offset
                for record in records(batch, 0, header):
                    if record.offset >= start_offset:
                        yield partition, record

    async def _batches(
        self, progress: ProgressCallback
    ) -> AsyncIterator[tuple[TopicPartition, memoryview, BatchHeader, int | None]]:
        """Yield each batch with the first offset of its transaction, or None."""
        first_offsets: dict[tuple[TopicPartition, int], int] = {}
        async for _, partition, run in restored_batches(
            self._repository, self._manifest, self._reading, progress
        ):
            for position, header in batches(run):
                first_offset = None
                if header.is_control:
                    first_offset = first_offsets.pop((partition, header.producer_id), None)
                elif header.is_transactional:
                    first_offset = first_offsets.setdefault(
                        (partition, header.producer_id), header.base_offset
                    )
                yield partition, memoryview(run)[position:], header, first_offset
