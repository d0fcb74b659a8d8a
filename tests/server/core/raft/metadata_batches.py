"""Builds batches of metadata records to propose to a quorum."""

from collections.abc import Sequence

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.raft.batches import PreparedBatch, data_batch


def metadata_batch(content: Sequence[tuple[Message, int]], timestamp_ms: int) -> PreparedBatch:
    """One batch of metadata records and their versions."""
    return data_batch([encode_metadata_record(record, version) for record, version in content], timestamp_ms)
