"""Finds each group's position in one topic at a restore point."""

from contextlib import suppress
from typing import NamedTuple

from ottla.backup.repository.manifest import POSITION_TOPICS, Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.committed import CommittedRecords
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.groups import records as group_records
from ottla.server.core.shares.coordinator import records as share_records

_NO_OFFSET = -1


class Reader(NamedTuple):
    """A group that reads a particular partition."""

    group: str
    partition: int
    is_share_group: bool


async def find_positions(repository: Repository, manifest: Manifest, topic: str) -> dict[Reader, int]:
    """Return the committed offsets for consumer groups, and the start offsets for share groups."""
    positions: dict[Reader, int] = {}
    committed = CommittedRecords(repository, manifest, POSITION_TOPICS, about=topic)
    await committed.find_aborted()

    async for partition, record in committed.read():
        with suppress(UnsupportedVersion):  # coordinators skip unknown records too
            if partition.topic == GROUP_METADATA_TOPIC:
                key, value, *_ = group_records.decode_record(record.key or b"", record.value)
                if isinstance(key, OffsetCommitKey) and key.topic == topic:
                    reader = Reader(key.group, key.partition, is_share_group=False)
                    positions[reader] = value.offset if isinstance(value, OffsetCommitValue) else _NO_OFFSET
            else:
                (group, topic_id, index), state = share_records.decode_record(record.key or b"", record.value)
                if topic_id == manifest.topics[topic].id and (state is None or state.start_offset >= 0):
                    reader = Reader(group, index, is_share_group=True)
                    positions[reader] = _NO_OFFSET if state is None else state.start_offset

    return {reader: offset for reader, offset in positions.items() if offset >= 0}
