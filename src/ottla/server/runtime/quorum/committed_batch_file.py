"""The file where a broker records a committed metadata batch, for `core.raft.history_check`."""

from collections.abc import Callable

from ottla.host.ports import Disk
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged, encode_checkpoint, parse_checkpoint
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.raft.history_check import CommittedBatch


class CommittedBatchFile:
    """Records a batch that is no older than the last topic change. Written in the background."""

    def __init__(self, disk: Disk, directory: str, on_failure: Callable[[OSError], None]) -> None:
        """Read the file if it exists. Raises CheckpointDamaged."""
        self._disk = disk
        self._path = f"{directory}/committed-batch-checkpoint"
        self._on_failure = on_failure
        self._topics: TopicsImage | None = None
        self._is_writing = False
        self.batch = self._read() if disk.exists(self._path) else None

    def update(self, batch: CommittedBatch, image: MetadataImage) -> None:
        """Record `batch`, the last batch in `image`, if the topics have changed.

        The update is skipped if a write is in progress. A later batch is then recorded instead, since even an
        idle quorum keeps appending batches.
        """
        if self._is_writing or image.topics is self._topics or (self.batch and batch <= self.batch):
            return

        self.batch = batch
        self._topics = image.topics
        self._is_writing = True
        self._disk.replace_later(self._path, encode_checkpoint([" ".join(map(str, batch))]), self._written)

    def _written(self, error: OSError | None) -> None:
        self._is_writing = False
        if error is not None:
            self._on_failure(error)

    def _read(self) -> CommittedBatch | None:
        for fields in parse_checkpoint(self._path, self._disk.read_all(self._path), 3):
            if not all(map(str.isdecimal, fields)):
                raise CheckpointDamaged(self._path, " ".join(fields))
            return CommittedBatch(*map(int, fields))
        return None
