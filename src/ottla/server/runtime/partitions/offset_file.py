"""Writes one of a log directory's checkpoint files in the background."""

from collections.abc import Callable, Container, Mapping
from functools import partial

from ottla.host.ports import Disk, Done
from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.files.checkpoints import encode_offsets
from ottla.server.core.log.files.disk_waits import DiskSteps, wait_for


class OffsetFile:
    """A checkpoint file. If several updates arrive during a write, only the latest is written."""

    def __init__(self, disk: Disk, path: str, on_failure: Callable[[OSError], None]) -> None:
        self._disk = disk
        self._path = path
        self._on_failure = on_failure
        self._written: Mapping[TopicPartition, int] | None = None
        self._requested: Mapping[TopicPartition, int] = {}
        self._in_flight: Mapping[TopicPartition, int] | None = None
        self._callbacks: list[Done] = []
        """The callbacks that are waiting for the next write."""

    def found(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Record the offsets that were read from the file."""
        self._written = self._requested = dict(offsets)

    def may_exceed(self, partition: TopicPartition, offset: int) -> bool:
        """Return whether the file may hold a higher offset for `partition`, now or after pending writes."""
        versions = self._written, self._in_flight, self._requested
        return any(offsets and offsets.get(partition, 0) > offset for offsets in versions)

    def forget_deleted(self, partition: TopicPartition, logs: Container[TopicPartition]) -> DiskSteps[None]:
        """If the file may hold an offset for `partition`, remove every partition that isn't in `logs`.

        Call this before `partition` is recreated. Otherwise, recovery would apply the old offset to the new
        log. Raises OSError.
        """
        if self.may_exceed(partition, 0):
            kept = {other: offset for other, offset in self._requested.items() if other in logs}
            yield from wait_for(partial(self.write_later, kept))

    def write_later(self, offsets: Mapping[TopicPartition, int], done: Done | None = None) -> None:
        """Write `offsets` in the background, unless the file already contains them.

        The caller must not modify `offsets` afterwards. `done` is called once the file contains these offsets
        or newer ones.
        """
        if done is not None:
            self._callbacks.append(done)
        self._requested = offsets
        if self._in_flight is None:
            self._write_next()

    def update(self, partition: TopicPartition, offset: int, done: Callable[[], None]) -> None:
        """Update one offset in the background, and call `done` once it has been written."""
        self.write_later({**self._requested, partition: offset}, lambda error: None if error else done())

    def lower(self, partition: TopicPartition, limit: int, done: Done) -> None:
        """Limit one offset in the background, then call `done`."""
        self.write_later({**self._requested, partition: min(self._requested.get(partition, 0), limit)}, done)

    def write_now(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Write `offsets` synchronously, for use during shutdown. Raises OSError."""
        self._requested = offsets
        if offsets != self._written or self._in_flight is not None:
            self._disk.replace(self._path, encode_offsets(offsets))
            self._written = offsets

    def _write_next(self) -> None:
        offsets = self._requested
        callbacks = self._callbacks
        self._callbacks = []

        if offsets == self._written:
            for done in callbacks:
                done(None)
        else:
            self._in_flight = offsets
            self._disk.replace_later(
                self._path, encode_offsets(offsets), partial(self._on_written, callbacks)
            )

    def _on_written(self, callbacks: list[Done], error: OSError | None) -> None:
        offsets = self._in_flight
        self._in_flight = None
        if error is None:
            self._written = offsets
            self._write_next()
        else:
            callbacks += self._callbacks
            self._callbacks = []
            self._on_failure(error)

        for done in callbacks:
            done(error)
