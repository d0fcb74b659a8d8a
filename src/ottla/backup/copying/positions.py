"""Records in the manifest which topics the copied group positions refer to. This module is pure."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from ottla.backup.repository.manifest import Manifest, PartitionCopy
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.records import Record, records
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.groups import records as group_records
from ottla.server.core.shares.coordinator import records as share_records

_OFFSET_MAX: Final = 2**62
"""A group can commit any offset, but a restored log needs room to grow beyond it."""


class _Position(NamedTuple):
    topic: str
    partition: int
    offset: int
    """The offset after the last record that the group has read, or 0."""


def track_position_topics(
    manifest: Manifest, partition: TopicPartition, batch: memoryview, header: BatchHeader
) -> None:
    """Update the manifest for each topic that a batch of group positions refers to.

    `batch` is the next batch from one of the `POSITION_TOPICS`.
    """
    copy = manifest.copy_of(partition)
    if header.is_control:
        _note_marker(manifest, copy)
        return

    for record in records(batch, 0, header):
        for name, index, offset in _positions(manifest, partition.topic, record):
            if header.is_transactional and name not in copy.topics_in_transactions:
                copy.topics_in_transactions.append(name)
            topic = manifest.topics.get(name, manifest.absent_topics)
            topic.add_step(manifest.number + 1)
            if 0 <= index < len(topic.partitions):
                source = topic.partitions[index]
                source.position_max = max(source.position_max, min(offset, _OFFSET_MAX))


def _note_marker(manifest: Manifest, copy: PartitionCopy) -> None:
    for name in copy.topics_in_transactions:
        manifest.topics.get(name, manifest.absent_topics).add_step(manifest.number + 1)
    if not copy.open_transactions:
        copy.topics_in_transactions.clear()


def _positions(manifest: Manifest, topic: str, record: Record) -> Iterator[_Position]:
    with suppress(UnsupportedVersion):  # coordinators skip unknown records too
        if topic == GROUP_METADATA_TOPIC:
            key, value, *_ = group_records.decode_record(record.key or b"", record.value)
            if isinstance(key, OffsetCommitKey):
                offset = value.offset if isinstance(value, OffsetCommitValue) else 0
                yield _Position(key.topic, key.partition, offset)
        else:
            (_, topic_id, index), state = share_records.decode_record(record.key or b"", record.value)
            ends = (
                [state.start_offset, *(batch.last_offset + 1 for batch in state.state_batches)]
                if state
                else [0]
            )
            names = (name for name, copied in manifest.topics.items() if copied.id == topic_id)
            yield _Position(next(names, ""), index, max(ends))
