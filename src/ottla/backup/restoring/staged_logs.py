"""The logs that a standby or a restore fills for one node, stored in `LOG_DIR/restore/ID`.

Staged logs contain the cluster's original batches, so one log can serve every restore point that it covers. A
promotion truncates each log where its restore point starts to differ, and saves the rest in a tail file. The
next `open` puts the tails back, which lets a promotion be repeated with a different restore point.
"""

from collections import Counter, deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from ottla.backup.errors import BackupError
from ottla.backup.repository.points import format_point_time
from ottla.backup.restoring.checkpoint import Checkpoint, StagedLog, Target
from ottla.backup.restoring.held_points import POINTS, HeldPoint, HeldPoints
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import STAGING, NodeToRestore, remove
from ottla.backup.restoring.replica import (
    append_new,
    create_replica,
    now,
    reopen_replica,
    replica_config,
    truncate,
)
from ottla.backup.restoring.segment_files import check_segment, read_batch_runs, require_file, save_tail
from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.records.batch import read_any_header
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.state import PRODUCER_EXPIRATION_MS
from ottla.server.runtime.partitions.closing import close_logs

_RELEASE_INTERVAL_MS = 600_000


class StagedLogs:
    """Manages one node's staged logs.

    Call `open` first, and then `begin`, `append` and `complete` for each restore point. Any method may raise
    OSError.
    """

    def __init__(self, node: NodeToRestore) -> None:
        """Read the checkpoint. This is read-only, so no lock is needed."""
        self.node = node
        self.held = HeldPoints(node)
        self.checkpoint = Checkpoint()
        with suppress(BackupError):  # without a checkpoint, everything is reloaded
            self.checkpoint = self.held.checkpoint()
        self._disk = node.disk
        self._open: dict[int, PartitionLog] = {}
        self._filling: dict[TopicPartition, StagedLog] = {}
        self._released_ms = 0

    def holds(self, time_ms: int) -> bool:
        """Return whether the node holds a restore point at exactly this time, with no known corruption."""
        with suppress(BackupError):
            logs = map(self.checkpoint.logs.get, self.held.point(time_ms).log_ids.values())
            return all(staged and not staged.damage for staged in logs)
        return False

    def logs_of(self, cluster: NewCluster) -> dict[TopicPartition, StagedLog]:
        """Return the logs for the cluster's restore point. Raises BackupError if it isn't held."""
        node_id = self.node.config.node_id
        time_ms = cluster.manifest.point_ms
        if (
            time_ms not in self.held.times()
            or (point := self.held.point(time_ms)).manifest != cluster.manifest
        ):
            raise BackupError(f"Node {node_id} does not hold the restore point {format_point_time(time_ms)}.")

        logs = {}
        for partition, copy in cluster.copies_of(node_id).items():
            if (staged := self.checkpoint.logs.get(point.log_ids.get(copy.id, 0))) is None:
                raise BackupError(f"Node {node_id} has no log for {partition}. Pass the standby's --brokers.")
            logs[partition] = staged
        return logs

    def promotion_problem(self, cluster: NewCluster) -> str:
        """Return why the node can't be promoted to the cluster's restore point, or "" if it can."""
        try:
            return next((staged.damage for staged in self.logs_of(cluster).values() if staged.damage), "")
        except BackupError as error:
            return str(error)

    def directory(self, staged: StagedLog) -> str:
        return f"{self.node.log_dir(staged.log_dir or 0)}/{STAGING}/{staged.id}"

    def undo_promotion(self) -> None:
        """Move any logs that a promotion put in place back into the staging directories."""
        for staged in self.checkpoint.logs.values():
            promoted = f"{self.node.log_dir(staged.log_dir or 0)}/{staged.partition}"
            if (
                staged.cut is not None
                and self._disk.exists(promoted)
                and not self._disk.exists(self.directory(staged))
            ):
                self._disk.rename(promoted, self.directory(staged))

    async def open(self, *, keeps_unfinished: bool = True) -> None:
        """Open the logs at their checkpointed state, setting `damage` on any that are incomplete."""
        self._disk.make_dir(f"{self.node.state_directory}/{POINTS}")
        if self.checkpoint.target is None:
            self.held.keep_only(())
        self._remove_logs(unused_since_ms=1, kept=self.checkpoint.current if keeps_unfinished else ())

        for staged in self.checkpoint.logs.values():
            if staged.log_dir is not None and not staged.damage:
                with self._noting_damage(staged.id):
                    self._open[staged.id] = reopen_replica(
                        self._disk, self.directory(staged), staged, is_clean=self.checkpoint.is_clean
                    )
            staged.cut = None

        await self.save()
        self._remove_strays()

    def begin(self, cluster_id: str, cluster: NewCluster, planned: Sequence[StagedLog]) -> None:
        """Make the logs returned by `Checkpoint.plan` the current ones."""
        checkpoint = self.checkpoint
        checkpoint.cluster_id = cluster_id
        checkpoint.target = Target.of(cluster.manifest)
        checkpoint.current = [staged.id for staged in planned]
        checkpoint.logs |= {staged.id: staged for staged in planned}
        checkpoint.last_id = max([checkpoint.last_id, *checkpoint.current])
        self._filling = {TopicPartition(log.partition.topic, log.partition.partition): log for log in planned}

    def append(self, cluster: NewCluster, partition: TopicPartition, run: Buffer) -> None:
        """Append a partition's next batches, if this node has a replica of that partition."""
        if (staged := self._filling.get(partition)) is None:
            return

        if staged.log_dir is None:
            staged.log_dir = self._emptiest_log_dir()
            # The start offset may lie inside the first batch.
            start = min(staged.copy.start_offset, read_any_header(run).base_offset)
            self._open[staged.id] = create_replica(
                self._disk, self.directory(staged), cluster, partition, start
            )

        log = self._open[staged.id]
        config = cluster.log_config(partition.topic, self.node.config.values.number("log.segment.bytes"))
        log.update_config(replica_config(config))
        if log.segments.active.size >= config.segment_bytes:
            log.roll(now())
        append_new(log, run)
        staged.end_offset = log.log_end_offset

    async def advance(self, number: int) -> None:
        """Record that the current logs contain the batches from all manifests up to `number`."""
        for staged in self._filling.values():
            staged.number = max(staged.number, number)
        self._release_memory()
        await self.save()

    def _release_memory(self) -> None:
        """Periodically drop expired producers and unused indexes, as a broker does."""
        current = now()
        if abs(current.wall_ms - self._released_ms) >= _RELEASE_INTERVAL_MS:
            self._released_ms = current.wall_ms
            for log in self._open.values():
                deque(log.remove_expired_producers(current, PRODUCER_EXPIRATION_MS), maxlen=0)
                log.release_indexes()

    async def complete(self, cluster: NewCluster) -> None:
        """Record that the current logs are complete, so that the node now holds the restore point."""
        point = cluster.manifest
        for staged in self._filling.values():
            staged.used_ms = max(staged.used_ms, point.point_ms)
        await self.advance(point.number)
        log_ids = {staged.copy.id: staged.id for staged in self._filling.values()}
        self.held.add(HeldPoint(point, log_ids), cluster.history)

    async def keep_window(self, first_ms: int, last_ms: int) -> None:
        """Keep only the restore points for this time range, and the logs and segments that they need.

        A requested time is served by the latest restore point at or before that time, so the oldest point
        that is kept may be much earlier than `first_ms`.
        """
        oldest_ms = max((time_ms for time_ms in self.held.times() if time_ms <= first_ms), default=first_ms)
        times = [time_ms for time_ms in self.held.times() if oldest_ms <= time_ms <= last_ms]
        self.held.keep_only(times)
        self._remove_logs(unused_since_ms=times[0], kept=self.checkpoint.current)

        oldest = self.held.point(times[0])
        starts = {oldest.log_ids.get(copy.id): copy.start_offset for _, copy in oldest.manifest.copies()}
        shortened = [
            log_id
            for log_id, log in self._open.items()
            if log.advance_log_start(Offset(min(starts.get(log_id, 0), log.log_end_offset)))
        ]

        if shortened:
            await self.save()
        for log_id in shortened:
            with self._noting_damage(log_id):
                self._open[log_id].delete_before_log_start(now())

    def check_active_segments(self) -> None:
        """Set `damage` on any log whose active segment file has been deleted."""
        for log_id, log in list(self._open.items()):
            with self._noting_damage(log_id):
                require_file(self._disk, log.segments.active.file.path, size=0)

    def scrub(self) -> Iterator[None]:
        """Validate all segments in steps of at most 1 MiB, setting `damage` on any log that fails."""
        for log_id, log in list(self._open.items()):
            with self._noting_damage(log_id):
                for segment in list(log.segments):
                    steps = check_segment(self._disk, segment)
                    while log_id in self._open and segment in log.segments and next(steps, False):
                        yield

    async def cut(self, cluster: NewCluster) -> dict[TopicPartition, tuple[PartitionLog, Iterator[bytes]]]:
        """Truncate the logs that have records in the restore point, and return each with its tail."""
        cuts = {}
        for partition, staged in self.logs_of(cluster).items():
            copy = cluster.manifest.copy_of(partition)
            if (log := self._open.get(staged.id)) and copy.start_offset < min(
                copy.end_offset, staged.end_offset
            ):
                assert log.log_start_offset <= copy.start_offset, "a log keeps what its held points need"
                staged.cut = min(cluster.manifest.unchanged_end(copy), staged.end_offset)
                cuts[partition] = log, staged.cut, save_tail(self._disk, log, staged.cut)

        await self.save()
        for log, offset, _ in cuts.values():
            truncate(log, offset)
        return {partition: (log, read_batch_runs(tail)) for partition, (log, _, tail) in cuts.items()}

    async def save(self, *, closes: bool = False) -> None:
        """Sync the logs and write the checkpoint. If `closes` is true, the object can't be used again."""
        if closes:
            await close_logs(self._open.values())

        for log_id, log in self._open.items():
            if not closes and log.recovery_point < log.log_end_offset:
                log.sync()
            staged = self.checkpoint.logs[log_id]
            staged.start_offset = start = log.log_start_offset
            needed = log.segments.between(start, staged.end_offset) if start < staged.end_offset else []
            staged.segments = {segment.base_offset: segment.size for segment in needed}

        for directory in self.node.directories:
            self._disk.sync_dir(f"{directory}/{STAGING}")
        self.checkpoint.is_clean = closes
        self.held.save(self.checkpoint)

    @contextmanager
    def _noting_damage(self, log_id: int) -> Iterator[None]:
        try:
            yield
        except (CorruptBatch, FileNotFoundError) as error:
            staged = self.checkpoint.logs[log_id]
            staged.damage = f"The log of {staged.partition} in {self.directory(staged)} is damaged: {error}"
            self._open.pop(log_id, None)

    def _emptiest_log_dir(self) -> int:
        indexes = range(len(self.node.config.log_dirs))
        counts = Counter(staged.log_dir for staged in (self._filling.values() if len(indexes) > 1 else ()))
        return min(indexes, key=counts.__getitem__)

    def _remove_logs(self, unused_since_ms: int, kept: Sequence[int]) -> None:
        for log_id in sorted(self.checkpoint.logs.keys() - kept):
            if self.checkpoint.logs[log_id].used_ms < unused_since_ms:
                self._open.pop(log_id, None)
                self._disk.remove_tree(self.directory(self.checkpoint.logs.pop(log_id)))

    def _remove_strays(self) -> None:
        """Remove tail files, and any logs that the checkpoint doesn't cover."""
        kept = {
            self.directory(staged) for staged in self.checkpoint.logs.values() if staged.log_dir is not None
        }
        for staging in (f"{directory}/{STAGING}" for directory in self.node.directories):
            for name in self._disk.list(staging):
                if name != POINTS and (path := f"{staging}/{name}") not in kept:
                    remove(self._disk, path)
