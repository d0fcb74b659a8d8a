"""Generates, in about a minute, the files that a node would accumulate over years."""

import struct
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from bench.harness.nodes import Nodes
from ottla.client.blocking import Admin
from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.protocol.records.batch import batches, read_header, set_base_offset, set_leader_epoch
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.records import Record
from ottla.protocol.topics import GROUP_METADATA_TOPIC, REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.records import encode_record, offset_commit
from ottla.server.core.log import leader_epochs
from ottla.server.core.log.files.segment_files import file_name
from ottla.server.core.log.leader_epochs import EpochStart, encode_epochs
from ottla.server.core.log.producers.snapshots import SnapshotContent
from ottla.server.core.tiering import layout
from ottla.server.core.tiering.records import (
    CopyState,
    PartitionId,
    RemoteSegmentMetadata,
    start_record,
    update_record,
)

HISTORY = TopicPartition("history", 0)
INPUT = "input"
GROUP = "ward"
_CHANGELOG = "ward-counts-changelog"
_EPOCHS = 200
_INPUT_PARTITIONS = 24
_AGE_MS = 3 * 365 * 86_400_000
_UNCOMPACTED_BYTES = 100_000_000
"""The size of the offset commit log and of the changelog. However old a log is, compaction can leave up to a
segment of commits."""


def value_at(offset: int) -> bytes:
    return b"%01000d" % offset


def age(nodes: Nodes, store: Path, copies: int, scale: float) -> None:
    """Restart a new node with single-record remote segments and a Streams application's logs."""
    nodes.create([REMOTE_LOG_METADATA_TOPIC], configs={"retention.ms": "-1"})
    nodes.create([GROUP_METADATA_TOPIC, _CHANGELOG], configs={"cleanup.policy": "compact"})
    nodes.create([HISTORY.topic], configs={"remote.storage.enable": "true", "retention.ms": "-1"})
    nodes.create([INPUT], _INPUT_PARTITIONS)
    nodes.append(INPUT, 100)

    with Admin(bootstrap_servers=nodes.bootstrap) as admin:
        [topic] = admin.describe_topics([HISTORY.topic])
    nodes.kill()  # so that the next startup builds the indexes

    data = nodes.each[0].directory / "data"
    elections = [PartitionChangeRecord(topic_id=topic.id, partition_id=0, leader=1)] * _EPOCHS
    _append(data / "__cluster_metadata-0", [_batch_of(elections)])

    epochs = [EpochStart(epoch, epoch * copies // _EPOCHS) for epoch in range(_EPOCHS)]
    uploaded = _upload(store, PartitionId(HISTORY.topic, topic.id, 0), epochs, copies)
    _append(data / f"{REMOTE_LOG_METADATA_TOPIC}-0", map(_listing, uploaded))
    for file in list((data / str(HISTORY)).glob("0*")):
        file.rename(file.with_name(file_name(copies, file.suffix)))
    (data / str(HISTORY) / leader_epochs.FILE_NAME).write_bytes(encode_epochs(epochs))

    for name, unit in ((GROUP_METADATA_TOPIC, _transaction()), (_CHANGELOG, [_changes()])):
        _append(data / f"{name}-0", unit * int(_UNCOMPACTED_BYTES * scale / sum(map(len, unit))))

    nodes.start()
    nodes.append(HISTORY.topic, 100)


def _append(log: Path, new: Iterable[bytearray]) -> None:
    [segment] = log.glob("*.log")
    headers = [header for _, header in batches(segment.read_bytes())]
    offset = headers[-1].last_offset + 1 if headers else 0

    with segment.open("ab") as file:
        for batch in new:
            set_base_offset(batch, Offset(offset))
            set_leader_epoch(batch, LeaderEpoch(headers[-1].leader_epoch if headers else 0))
            file.write(batch)
            offset = read_header(batch).last_offset + 1


def _upload(
    store: Path, partition: PartitionId, epochs: list[EpochStart], count: int
) -> Iterator[RemoteSegmentMetadata]:
    snapshot = bytes(SnapshotContent().encode())
    first_ms = _now_ms() - _AGE_MS
    ends = [*(entry.start_offset for entry in epochs[1:]), count]

    for (epoch, start), end in zip(epochs, ends, strict=True):
        checkpoint = encode_epochs(epochs[: epoch + 1])
        for offset in range(start, end):
            time_ms = first_ms + offset * _AGE_MS // count
            record = Record(offset, time_ms, None, value_at(offset))
            segment = bytes(build_batch([record], base_offset=offset, leader_epoch=epoch))
            copy = RemoteSegmentMetadata(
                partition=partition,
                id=(2**64 + offset).to_bytes(16),
                base_offset=offset,
                end_offset=offset + 1,
                size=len(segment),
                max_timestamp=time_ms,
                epochs=(EpochStart(epoch, offset),),
                has_aborts=False,
                last_write_ms=time_ms,
            )

            indexes = layout.Indexes(
                offset=b"",
                timestamp=struct.pack(">qi", time_ms, 0),
                producer_snapshot=snapshot,
                leader_epoch=checkpoint,
                transaction=b"",
            )
            _write_objects(store, copy, segment, indexes)
            yield copy


def _write_objects(store: Path, copy: RemoteSegmentMetadata, segment: bytes, indexes: layout.Indexes) -> None:
    manifest = layout.new_manifest(copy, indexes, layout.BLOCK_BYTES, overhead=0, key=None)
    stem = store / layout.object_key("", copy, "")
    stem.parent.mkdir(parents=True, exist_ok=True)
    stem.with_suffix(layout.LOG).write_bytes(segment)
    stem.with_suffix(layout.INDEXES).write_bytes(layout.encode_indexes(indexes, [crc32c(segment)]))
    stem.with_suffix(layout.MANIFEST).write_bytes(msgspec.json.encode(manifest))


def _listing(copy: RemoteSegmentMetadata) -> bytearray:
    time_ms = copy.max_timestamp
    return _batch_of([start_record(copy, 1, time_ms), update_record(copy, CopyState.FINISHED, 1, time_ms)])


def _batch_of(messages: Iterable[Message]) -> bytearray:
    values = (encode_metadata_record(message, 0) for message in messages)
    now_ms = _now_ms()
    return build_batch([Record(index, now_ms, None, value) for index, value in enumerate(values)])


def _transaction() -> list[bytearray]:
    committed = CommittedOffset(0, -1, "", _now_ms(), -1, ZERO, 0)
    records = [
        Record(
            index, _now_ms(), *encode_record(offset_commit(GROUP, TopicPartition(INPUT, index), committed))
        )
        for index in range(_INPUT_PARTITIONS)
    ]
    return [
        build_batch(records, producer_id=7, producer_epoch=0, base_sequence=0, transactional=True),
        build_end_transaction(
            True, producer_id=7, producer_epoch=0, coordinator_epoch=0, timestamp=_now_ms()
        ),
    ]


def _changes() -> bytearray:
    return build_batch([Record(index, _now_ms(), b"bed %d" % index, bytes(100)) for index in range(100)])


def _now_ms() -> int:
    return int(time.time() * 1000)
