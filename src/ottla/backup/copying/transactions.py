"""Tracks the transactions in the copied batches. This module is pure."""

from collections.abc import Iterable
from contextlib import suppress

from ottla.backup.copying.recovery_line import Commit, GroupOffsets, Marker
from ottla.backup.repository.manifest import Manifest
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.records import records
from ottla.protocol.topics import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.protocol.transaction_version import TV_2
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.groups import records as group_records
from ottla.server.core.transactions import records as transaction_records
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus


class Window:
    """Collects the commits and commit markers from the final batches before a restore point."""

    def __init__(self, manifest: Manifest) -> None:
        """Start the window at the copies' current end offsets."""
        self._starts = {partition: copy.end_offset for partition, copy in manifest.copies()}
        self._consumed: dict[tuple[TopicPartition, int], GroupOffsets] = {}
        self._unfinished = {
            name: Commit(name, ProducerIdAndEpoch(producer_id, -1), partition, prepared_at=-1)
            for partition, copy in manifest.copies()
            for name, producer_id in copy.committing.items()
        }
        self.commits = list(self._unfinished.values())
        self.markers: list[Marker] = []

    def add_state(
        self, partition: TopicPartition, offset: int, name: str, committing: TransactionMetadata | None
    ) -> None:
        """Add a transactional id's state record.

        `committing` is the new state if that state is PrepareCommit, and None otherwise.
        """
        if committing is None:
            if commit := self._unfinished.pop(name, None):
                commit.completed_at = offset
        elif name not in self._unfinished:
            has_own_epoch = committing.client_transaction_version >= TV_2
            commit = Commit(
                name, committing.producer, partition, prepared_at=offset, has_own_epoch=has_own_epoch
            )
            self._unfinished[name] = commit
            self.commits.append(commit)

    def add_offsets(self, partition: TopicPartition, batch: memoryview, header: BatchHeader) -> None:
        """Add a transactional batch from `__consumer_offsets`."""
        consumed = self._consumed.setdefault((partition, header.producer_id), {})
        for record in records(batch, 0, header):
            with suppress(UnsupportedVersion):  # coordinators skip unknown records too
                key, value, *_ = group_records.decode_record(record.key or b"", record.value)
                if isinstance(key, OffsetCommitKey) and isinstance(value, OffsetCommitValue):
                    consumed[key.group, TopicPartition(key.topic, key.partition)] = value.offset

    def add_marker(
        self, partition: TopicPartition, batch: memoryview, header: BatchHeader, first_offset: int
    ) -> None:
        consumed = self._consumed.pop((partition, header.producer_id), {})
        if (outcome := end_transaction(batch, 0, header)) and outcome.committed:
            began_earlier = first_offset < self._starts[partition]
            marker = Marker(
                ProducerIdAndEpoch(header.producer_id, header.producer_epoch),
                partition,
                first_offset=first_offset,
                offset=header.base_offset,
                consumed=consumed,
                has_unknown_offsets=began_earlier and partition.topic == GROUP_METADATA_TOPIC,
            )
            self.markers.append(marker)


def track_transactions(
    manifest: Manifest,
    partition: TopicPartition,
    batch: memoryview,
    header: BatchHeader,
    window: Window | None,
) -> None:
    """Update the open transactions in `manifest` and `window` from a partition's next batch."""
    copy = manifest.copy_of(partition)
    if partition.topic == TRANSACTION_STATE_TOPIC:
        for record in records(batch, 0, header):
            name, state, _ = transaction_records.decode_record(record.key or b"", record.value)
            committing = state if state and state.status is TransactionStatus.PREPARE_COMMIT else None
            if committing:
                copy.committing[name] = committing.producer.id
                _mark_committing(manifest, committing.partitions)
            else:
                copy.committing.pop(name, None)
            if window:
                window.add_state(partition, record.offset, name, committing)
    elif header.is_control:
        # A marker that doesn't close any records, such as a duplicate, has no effect.
        first_offset = copy.open_transactions.pop(header.producer_id, None)
        if window and first_offset is not None:
            window.add_marker(partition, batch, header, first_offset)
    elif header.is_transactional:
        copy.open_transactions.setdefault(header.producer_id, header.base_offset)
        if window and partition.topic == GROUP_METADATA_TOPIC:
            window.add_offsets(partition, batch, header)


def _mark_committing(manifest: Manifest, partitions: Iterable[TopicPartition]) -> None:
    for topic, index in partitions:
        if topic in manifest.topics and index < len(manifest.topics[topic].partitions):
            manifest.topics[topic].partitions[index].may_lack_commit = True
