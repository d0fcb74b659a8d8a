"""Checkpoint and metadata files of a log directory, in Kafka's formats.

A log directory has four checkpoint files (`OffsetCheckpointFile`), which hold its partitions' recovery
points, log start offsets, high watermarks and cleaner offsets. A clean shutdown also leaves a marker file
there (`CleanShutdownFileHandler`). Each log's own directory contains a file that stores the topic id
(`PartitionMetadataFile`).
"""

import json
from collections.abc import Mapping

from ottla.host.ports import Disk
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO, Uuid, format_uuid, parse_uuid
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged, encode_checkpoint, parse_checkpoint

RECOVERY_POINTS = "recovery-point-offset-checkpoint"
LOG_STARTS = "log-start-offset-checkpoint"
HIGH_WATERMARKS = "replication-offset-checkpoint"
CLEANED_OFFSETS = "cleaner-offset-checkpoint"
CLEAN_SHUTDOWN = ".kafka_cleanshutdown"
PARTITION_METADATA = "partition.metadata"
_METADATA_VERSION = 0


def read_offsets(disk: Disk, path: str) -> dict[TopicPartition, int]:
    """Return each partition's offset, or an empty dict if there is no file. Raises CheckpointDamaged."""
    offsets: dict[TopicPartition, int] = {}
    if disk.exists(path):
        for topic, partition, offset in parse_checkpoint(path, disk.read_all(path), 3):
            try:
                offsets[TopicPartition(topic, int(partition))] = int(offset)
            except ValueError:
                raise CheckpointDamaged(path, f"{topic} {partition} {offset}") from None
    return offsets


def encode_offsets(offsets: Mapping[TopicPartition, int]) -> bytes:
    """Serialize offsets in the format that `read_offsets` parses. As in Kafka, lines aren't sorted."""
    return encode_checkpoint([f"{topic} {index} {offset}" for (topic, index), offset in offsets.items()])


def write_clean_shutdown(disk: Disk, directory: str, broker_epoch: int) -> None:
    """Write the clean shutdown marker to `directory`. This must be the last step of a shutdown."""
    content = {"version": 0, "brokerEpoch": broker_epoch}
    disk.replace(f"{directory}/{CLEAN_SHUTDOWN}", json.dumps(content, separators=(",", ":")).encode())
    assert disk.exists(f"{directory}/{CLEAN_SHUTDOWN}"), "the marker is written before the process ends"


def delete_clean_shutdown(disk: Disk, directory: str) -> tuple[bool, int | None]:
    """Delete the clean shutdown marker. Return whether it existed, and its broker epoch (if any).

    Call this before writing to any log, so that a later crash isn't mistaken for a clean shutdown.
    """
    clean, epoch = read_clean_shutdown(disk, directory)
    if clean:
        disk.remove(f"{directory}/{CLEAN_SHUTDOWN}")
        disk.sync_dir(directory)
    assert not disk.exists(f"{directory}/{CLEAN_SHUTDOWN}"), (
        "a later crash does not look like a clean shutdown"
    )
    return clean, epoch


def read_clean_shutdown(disk: Disk, directory: str) -> tuple[bool, int | None]:
    """Return whether `directory` has a clean shutdown marker, and the marker's broker epoch (if any)."""
    path = f"{directory}/{CLEAN_SHUTDOWN}"
    return (True, _broker_epoch(disk.read_all(path))) if disk.exists(path) else (False, None)


def _broker_epoch(data: bytes) -> int | None:
    """Parse the marker's broker epoch, if it has one. Older Kafka versions leave the file empty."""
    try:
        epoch = json.loads(data)["brokerEpoch"]
    except (ValueError, KeyError, TypeError):
        return None
    return epoch if isinstance(epoch, int) else None


def partition_metadata(topic_id: bytes) -> bytes:
    """Return the content of `partition.metadata`."""
    return f"version: {_METADATA_VERSION}\ntopic_id: {format_uuid(topic_id)}".encode()


def read_partition_metadata(disk: Disk, partition_dir: str) -> Uuid | None:
    """Return the topic id for the log in `partition_dir`, or None if the id was lost in a crash.

    Raises CheckpointDamaged.
    """
    path = f"{partition_dir}/{PARTITION_METADATA}"
    try:
        text = disk.read_all(path).decode(errors="replace")
    except FileNotFoundError:
        return None
    if not text.strip("\0"):
        return None

    fields = dict(line.partition(":")[::2] for line in text.splitlines())
    try:
        version = int(fields["version"])
        topic_id = parse_uuid(fields["topic_id"].strip())
    except (KeyError, ValueError):
        raise CheckpointDamaged(path, text) from None

    if version < _METADATA_VERSION or topic_id == ZERO:
        raise CheckpointDamaged(path, text)
    return topic_id
