"""Creates and removes the segment files in a log's directory.

As in Kafka, a `.log` file is first renamed to `.deleted`, and only removed after `file.delete.delay.ms`.
"""

from collections.abc import Sequence

from ottla.host.ports import Disk, Entropy
from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.directory_names import DELETE, marked_directory_name
from ottla.server.core.log.files.file_changes import FileChanges
from ottla.server.core.log.files.segment_files import CLEANED, DELETED, SEGMENT_SUFFIXES, SWAP, file_name
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.state_machine.now import Now


class PartitionDirectory:
    """Manages one log's directory, including the files that are awaiting removal."""

    def __init__(self, disk: Disk, path: str, entropy: Entropy) -> None:
        self.disk = disk
        self.path = path
        self.changes = FileChanges(disk, path)
        self._entropy = entropy
        self._to_remove: list[tuple[int, str]] = []

    @property
    def is_deleted(self) -> bool:
        return self.path.endswith(DELETE)

    def file(self, offset: int, kind: str) -> str:
        return f"{self.path}/{file_name(offset, kind)}"

    def new_segment(self, base_offset: int, config: LogConfig, now: Now, suffix: str = "") -> Segment:
        """Create an empty segment, removing any old files with the same name."""
        assert not self.is_deleted, "a deleted log gets no new segment"
        for kind in SEGMENT_SUFFIXES:
            self.disk.remove(self.file(base_offset, kind) + suffix)
        segment = self._empty_segment(base_offset, config, now, suffix)
        segment.create_files(self.disk, config)
        return segment

    def first_segment(self, config: LogConfig, now: Now) -> Segment:
        """Create an empty segment in an empty directory."""
        segment = self._empty_segment(0, config, now, "")
        segment.create_files(self.disk, config)
        return segment

    def create_sole_segment(self, base_offset: int, config: LogConfig, now: Now) -> Segment:
        """Return an empty segment, whose files are created once all discarded segments are gone."""
        segment = self._empty_segment(base_offset, config, now, "")

        def create(disk: Disk) -> None:
            disk.sync_dir(segment.directory)  # or a power cut could restore removed files beside the new ones
            segment.create_files(disk, config)
            disk.sync_dir(segment.directory)

        self.changes.run(create)
        return segment

    def _empty_segment(self, base_offset: int, config: LogConfig, now: Now, suffix: str) -> Segment:
        return Segment(
            self.disk,
            self.path,
            base_offset,
            config,
            now_ms=now.wall_ms,
            jitter_ms=self._jitter(config),
            suffix=suffix,
            new=True,
        )

    def open_segment(self, base_offset: int, config: LogConfig, now: Now) -> Segment:
        """Open an existing segment."""
        return Segment(
            self.disk, self.path, base_offset, config, now_ms=now.wall_ms, jitter_ms=self._jitter(config)
        )

    def discard(self, segment: Segment, config: LogConfig, now: Now) -> None:
        """Delete a segment: rename its `.log`, so that it is never loaded again, and remove its indexes."""
        log, *indexes = segment.paths

        def mark_deleted(disk: Disk) -> None:
            disk.rename(log, log + DELETED)
            for index in indexes:
                disk.remove(index)

        def on_marked(_: OSError | None) -> None:
            segment.file = self.disk.file(log + DELETED)
            self._to_remove.append((now.mono_ms + config.file_delete_delay_ms, log + DELETED))

        self.changes.run(mark_deleted)
        self.changes.then(on_marked)

    def swap(self, old: Sequence[Segment], cleaned: Segment, config: LogConfig, now: Now) -> None:
        """Replace the `old` segments' files with those of `cleaned`, which stays readable throughout."""
        cleaned.pin_files()
        cleaned.suffix = ""
        paths = cleaned.paths[: len(cleaned.files)]

        self.changes.run(lambda disk: _change_suffix(disk, paths, CLEANED, SWAP))
        # If we crash after this rename, recovery will complete the replacement.
        for segment in old:
            self.discard(segment, config, now)
        self.changes.run(lambda disk: _change_suffix(disk, paths, SWAP, ""))
        self.changes.then(lambda _: cleaned.reopen_files())

    def remove_discarded(self) -> None:
        """Remove deleted segments' files immediately. This is used while the log is loading."""
        for _, path in self._to_remove:
            assert path.endswith(DELETED), "only files of deleted segments are removed"
            self.disk.remove(path)
        self._to_remove = []

    def remove_due(self, now: Now) -> None:
        """Remove deleted segments' files once `file.delete.delay.ms` has passed."""
        due = [path for when, path in self._to_remove if when <= now.mono_ms]
        assert all(path.endswith(DELETED) for path in due), "only files of deleted segments are removed"
        if due:
            self._to_remove = [entry for entry in self._to_remove if entry[0] > now.mono_ms]
            self.disk.remove_later(due)

    def remove_soon(self) -> None:
        """Remove all deleted segments' files in the background, without waiting for the delay."""
        if self._to_remove:
            self.disk.remove_later([path for _, path in self._to_remove])
            self._to_remove = []

    def rename_for_deletion(self, partition: TopicPartition) -> None:
        """Rename the directory, so that the log is not loaded at the next startup."""
        assert not self.is_deleted, "a log is deleted once"
        name = marked_directory_name(partition, self._entropy.uuid().hex(), DELETE)
        self.changes.cancel()
        self.rename(f"{self.path.rpartition('/')[0]}/{name}", durable=False)

    def rename(self, path: str, *, durable: bool = True) -> None:
        """Enqueue a rename of the directory to `path`."""
        old = self.path
        self.changes.run(lambda disk: disk.rename(old, path, durable=durable))
        self.path = path
        self._to_remove = [(due_ms, path + file.removeprefix(old)) for due_ms, file in self._to_remove]

    def _jitter(self, config: LogConfig) -> int:
        if config.segment_jitter_ms == 0:
            return 0
        return self._entropy.below(min(config.segment_jitter_ms, config.segment_ms))


def _change_suffix(disk: Disk, paths: Sequence[str], old: str, new: str) -> None:
    """Change the suffix on all of a segment's files, starting with the log.

    The log and its two indexes share a single directory sync, because recovery can rebuild an index that goes
    missing in a power cut. Recovery can't detect a missing transaction index without its checksum, so those
    two files are renamed last, each with its own sync.
    """
    for path in paths:
        disk.rename(path + old, path + new, durable=path not in paths[:2])
