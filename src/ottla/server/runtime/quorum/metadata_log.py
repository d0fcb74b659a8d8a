"""Manages the files in `__cluster_metadata-0`: the log, its snapshots, `quorum-state` and `catching-up`."""

from collections.abc import Callable, Iterator

from ottla.host.ports import Disk
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.server.core.log.files.disk_waits import DiskSteps
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.raft.batches import BatchView, read_batches
from ottla.server.core.raft.control_records import recover_voters
from ottla.server.core.raft.log_view import LogView
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshot_recovery import recover_snapshots
from ottla.server.core.raft.voter_history import VoterHistory
from ottla.server.core.raft.voters import VoterSet
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.quorum.snapshot_files import SnapshotFiles

_QUORUM_STATE = "quorum-state"
_CATCHING_UP = "catching-up"
_READ_BYTES = 1 << 20


class MetadataLog:
    """This node's on-disk replica of the metadata log."""

    def __init__(self, disk: Disk, directory: str, log: PartitionLog, now: Callable[[], Now]) -> None:
        self._disk = disk
        self._directory = directory
        self._log = log
        self._now = now
        self.snapshots = SnapshotFiles(disk, directory, log.changes)

    @property
    def start_offset(self) -> int:
        return self._log.log_start_offset

    @property
    def end_offset(self) -> int:
        return self._log.log_end_offset

    @property
    def size(self) -> int:
        """Size of the log in bytes."""
        return self._log.size

    def view(self) -> LogView:
        """Return a view of the log's state for the Raft core."""
        return LogView.recovered(
            self._log.log_start_offset,
            self._log.log_end_offset,
            self._log.epochs.entries(),
            self.snapshots.found(),
        )

    def voters(self, static: VoterSet) -> VoterHistory:
        """Recover the voter history from the latest snapshot and the log that follows it."""
        latest = max(self.snapshots.found(), default=None)
        first = b"" if latest is None else self.snapshots.read_all(latest)
        header = next((bytes(batch.data) for batch in read_batches(first)), b"")
        start = self.start_offset if latest is None else latest.offset
        batches = self.batches(start, self.end_offset)
        return recover_voters(static, latest, header, batches)

    def recover(self) -> None:
        """Make the log and its snapshots consistent at startup. Raises InconsistentSnapshots."""
        epochs = self._log.epochs.entries()
        end = EpochAndOffset(epochs[-1].epoch if epochs else 0, self.end_offset)
        names = self._disk.list(self._directory)
        recovered = recover_snapshots(names, self.start_offset, end)

        for name in recovered.unneeded:
            self._disk.remove(f"{self._directory}/{name}")
        if recovered.restart_at is not None:
            self._log.truncate_fully_and_start_at(Offset(recovered.restart_at.offset), self._now())

    def read_quorum_state(self) -> bytes | None:
        path = f"{self._directory}/{_QUORUM_STATE}"
        return self._disk.read_all(path) if self._disk.exists(path) else None

    def write_quorum_state(self, content: bytes) -> DiskSteps[None]:
        self._log.changes.run(lambda disk: disk.replace(f"{self._directory}/{_QUORUM_STATE}", content))
        yield from self._log.changes.finished()

    def read_catching_up(self) -> bool:
        return self._disk.exists(f"{self._directory}/{_CATCHING_UP}")

    def write_catching_up(self, *, is_catching_up: bool) -> DiskSteps[None]:
        path = f"{self._directory}/{_CATCHING_UP}"

        def write(disk: Disk) -> None:
            if is_catching_up:
                disk.replace(path, b"")
            else:
                disk.remove(path)
                disk.sync_dir(self._directory)

        self._log.changes.run(write)
        yield from self._log.changes.finished()

    def use_workers(self) -> None:
        """Move disk operations off the event loop, now that the node has started."""
        self._log.use_workers()

    def append(self, data: bytes, epoch: int) -> None:
        """Append complete batches whose offsets have already been assigned."""
        self._log.append_as_raft_leader(data, LeaderEpoch(epoch), self._now())

    def sync_later(self, done: Callable[[OSError | None], None]) -> None:
        self._log.sync_later(done)

    def truncate_to(self, offset: int) -> DiskSteps[None]:
        truncation = yield from self._log.prepare_truncation(Offset(offset), has_producers=False)
        self._log.truncate(truncation, self._now())
        yield from self._log.changes.finished()

    def restart_at(self, snapshot: EpochAndOffset, older: tuple[EpochAndOffset, ...]) -> DiskSteps[None]:
        self._log.truncate_fully_and_start_at(Offset(snapshot.offset), self._now())
        self.snapshots.remove(older)
        yield from self._log.changes.finished()

    def delete_before(self, snapshot: EpochAndOffset, older: tuple[EpochAndOffset, ...]) -> None:
        self._log.advance_log_start(Offset(snapshot.offset))
        self._log.delete_before_log_start(self._now())
        self.snapshots.remove(older)

    def read(self, offset: int, end: int, max_bytes: int) -> bytes:
        """Return whole batches from `offset` up to `end`. The first batch, if any, is always included."""
        found = self._log.read(Offset(offset), max_bytes, end_offset=Offset(end), min_one_message=True)
        return found.read()

    def read_cached(self, offset: int, end: int, max_bytes: int = _READ_BYTES) -> DiskSteps[bytes]:
        """Like `read`, but wait for the disk without blocking the event loop."""
        return self._log.read_when_cached(lambda: self.read(offset, end, max_bytes))

    def batches(self, start: int, end: int) -> Iterator[BatchView]:
        """Yield all batches from `start` up to `end`."""
        while start < end:
            data = self.read(start, end, _READ_BYTES)
            assert data, "committed records must be readable"
            for batch in read_batches(data):
                if batch.end_offset > start:
                    yield batch
                    start = batch.end_offset

    def close(self) -> DiskSteps[None]:
        yield from self._log.changes.finished()
        self._log.close(self._now())
