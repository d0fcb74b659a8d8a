"""Writes the log of one replica, with the code that a follower uses."""

from typing import Final

from ottla.backup.restoring.new_cluster import NewCluster, topic_configs
from ottla.client.runtime.ports import current_ports, wall_ms
from ottla.host.ports import Disk
from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.protocol.records.batch import read_any_header, read_header, set_base_offset, set_leader_epoch
from ottla.protocol.records.batch_builder import build_batch, empty_batch
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record
from ottla.server.core.log.checkpoints import PARTITION_METADATA, partition_metadata
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.loading import open_log
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producer_entry import NO_OFFSET
from ottla.server.core.state_machine.now import Now

_SEGMENT_BYTES_MIN: Final = 128 * 1024 * 1024
"""A segment must have room for a whole chunk."""
_INDEX_INTERVAL_BYTES: Final = 64 * 1024
"""Sparser than a broker's index, because the indexes of all active segments are in memory."""


class RestoredReplica:
    """A log under construction. All replicas of a partition get the same batches. Methods raise OSError."""

    def __init__(self, cluster: NewCluster, partition: TopicPartition, disk: Disk, log_dir: str) -> None:
        self.log_dir = log_dir
        self._cluster = cluster
        self._partition = partition
        self._disk = disk
        self._copy = cluster.manifest.copy_of(partition)
        self._epoch = LeaderEpoch(cluster.leader_epoch)
        self._now = Now(0, wall_ms())
        self._log: PartitionLog | None = None

    def append(self, batches: Buffer) -> None:
        # The start offset may lie inside the first batch.
        self._log = self._log or self._create(
            min(self._copy.start_offset, read_any_header(batches).base_offset)
        )
        self._log.append_as_follower(batches, self._epoch, self._now)
        self._log.segments.active.time_index.write()

    def finish(self) -> PartitionLog:
        """Abort the open transactions, and return the log, which the caller must close."""
        log = self._log = self._log or self._create(self._copy.end_offset)
        time_ms = self._cluster.manifest.point_ms
        end = self._cluster.manifest.restore_point.raised_ends.get(self._copy.id, self._copy.end_offset)
        if log.log_end_offset < end:  # an empty batch keeps the offsets from being used again
            last = end - 1
            batch = build_batch(
                [Record(last, time_ms, None, None)], base_offset=last, leader_epoch=log.latest_epoch
            )
            self.append(empty_batch(read_header(batch)))
        assert log.log_end_offset == end, "the log has all batches of the restore point"
        for producer in sorted(log.producers()):
            if producer.transaction_start != NO_OFFSET:
                marker = build_end_transaction(
                    False,
                    producer_id=producer.producer_id,
                    producer_epoch=producer.epoch,
                    coordinator_epoch=0,
                    timestamp=time_ms,
                )
                set_base_offset(marker, log.log_end_offset)
                set_leader_epoch(marker, self._epoch)
                self.append(marker)
        log.advance_log_start(Offset(self._copy.start_offset))
        return log

    def _create(self, offset: int) -> PartitionLog:
        topic = self._partition.topic
        directory = f"{self.log_dir}/{self._partition}"
        self._disk.make_dir(directory)
        topic_id = self._cluster.manifest.topics[topic].id
        self._disk.replace(f"{directory}/{PARTITION_METADATA}", partition_metadata(topic_id))
        own = LogConfig.of(topic_configs(self._cluster.image, topic))
        config = LogConfig(
            segment_bytes=max(own.segment_bytes, _SEGMENT_BYTES_MIN),
            segment_ms=own.segment_ms,
            index_interval_bytes=_INDEX_INTERVAL_BYTES,
        )
        entropy = current_ports().entropy
        steps = open_log(
            self._disk,
            directory,
            self._partition,
            config,
            entropy=entropy,
            now=self._now,
            clean=False,
            log_start_offset=offset,
        )
        while True:
            try:
                next(steps)
            except StopIteration as opened:
                log: PartitionLog = opened.value
                return log
