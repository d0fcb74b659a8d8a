"""Read the files of a `__cluster_metadata-0` directory with Ottla."""

from pathlib import Path

from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.server.core.raft.batches import BatchView, read_batches, read_records
from ottla.server.core.raft.control_records import control_records_batch, read_control_records
from tests.server.core.raft.metadata_batches import metadata_batch

PARTITION = "__cluster_metadata-0"


def log_batches(directory: Path) -> list[BatchView]:
    """Return all batches of all segments after verifying their checksums."""
    segments = sorted((directory / PARTITION).glob("*.log"))
    return [batch for segment in segments for batch in read_batches(_used(segment.read_bytes()))]


def rebuilt(batch: BatchView) -> bytes:
    """Decode a batch and build it again."""
    timestamp = batch.header.max_timestamp
    if batch.is_control:
        prepared = control_records_batch(read_control_records(batch), timestamp)
    else:
        records = [decode_metadata_record(value) for _, value in read_records(batch)]
        prepared = metadata_batch(records, timestamp)
    return prepared.at(batch.base_offset, batch.epoch)


def _used(segment: bytes) -> bytes:
    """Return a segment without the unused space after its last batch."""
    return segment.rstrip(b"\0") + b"\0" * 64 if segment.endswith(b"\0" * 64) else segment
