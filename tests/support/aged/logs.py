"""Replace the logs of cleanly stopped nodes with aged ones. Works for Ottla and Apache Kafka."""

import shutil
import time
from collections.abc import Iterable, Sequence
from itertools import chain, islice, repeat
from pathlib import Path

from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.log.files.checkpoint_file import encode_checkpoint
from ottla.server.core.log.files.checkpoints import CLEANED_OFFSETS, HIGH_WATERMARKS, RECOVERY_POINTS
from ottla.server.core.log.files.segment_files import LOG, file_name
from ottla.server.core.log.leader_epochs import FILE_NAME as EPOCHS_FILE
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.replay import BRACKETS, apply_all
from ottla.server.core.metadata.snapshot import records_of
from ottla.server.core.raft.batches import data_batch, read_batches, read_metadata_records
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshots import snapshot_content, snapshot_name
from tests.support.aged.segment import Timestamps, write_segment
from tests.support.aged.shapes import COMMIT, Batch, markers, without_producer

HOUR_MS = 3_600_000
_NO_OPS_PER_HOUR = 7_200


def recent() -> Timestamps:
    """Spread timestamps over the last 12 hours, so that nothing expires or rolls with default settings."""
    now_ms = int(time.time() * 1e3)
    return lambda fraction: now_ms - int((1 - fraction) * 12 * HOUR_MS)


def imported() -> Timestamps:
    """Like `recent`, but all batches except the first and last 1 % are a year older."""
    usual = recent()
    return lambda fraction: usual(fraction) - (365 * 24 * HOUR_MS if 0.01 < fraction < 0.99 else 0)


def age_partition(
    replicas: Sequence[Path],
    batches: Iterable[Batch],
    size: int,
    timestamps: Timestamps | None = None,
    *,
    marker_count: int = 0,
) -> int:
    """Fill an empty partition with one committed segment of about `size` bytes. Return its end offset.

    `replicas` are the partition's directories. They get a producer snapshot at the end of the log, which
    makes truncation cheap. A replica that has fetched the segment from its leader has no such snapshot.

    If `marker_count` is given, the log starts with a compacted segment that contains only that many markers.
    """
    first, *others = replicas
    if marker_count:
        write_segment(first, islice(markers(), marker_count), marker_count * len(COMMIT), recent())
        for replica in replicas:
            _set_checkpoint(replica.parent / CLEANED_OFFSETS, replica.name, marker_count)

    end = write_segment(first, batches, size, timestamps or recent(), base_offset=marker_count)
    (first / EPOCHS_FILE).write_bytes(encode_checkpoint(["0 0"]))
    for other in others:
        _copy_log(first, other)

    for replica in replicas:
        for name in (HIGH_WATERMARKS, RECOVERY_POINTS):
            _set_checkpoint(replica.parent / name, replica.name, end)
    return end


def age_metadata(log_dirs: Sequence[Path], days: float) -> None:
    """Append the no-op records of `days` idle days, with a snapshot an hour before the end.

    `log_dirs` are the metadata directories of all nodes. The cluster must be young, with a static quorum.
    """
    replicas = [directory / "__cluster_metadata-0" for directory in log_dirs]
    *others, longest = sorted(replicas, key=lambda replica: (replica / file_name(0, LOG)).stat().st_size)
    young = list(read_batches((longest / file_name(0, LOG)).read_bytes()))
    epoch = young[-1].header.leader_epoch

    no_op = bytes(data_batch([encode_metadata_record(NoOpRecord(), 0)], 0).at(0, epoch))
    no_ops = int(days * 24 * _NO_OPS_PER_HOUR)
    batches = chain((without_producer(bytes(batch.data)) for batch in young), repeat(without_producer(no_op)))
    size = sum(len(batch.data) for batch in young) + no_ops * len(no_op)
    now_ms = int(time.time() * 1e3)
    end = write_segment(longest, batches, size, lambda _: now_ms)
    # Restore the real batches' timestamps, because brokers remember a checksum to detect a changed history.
    with (longest / file_name(0, LOG)).open("r+b") as log:
        log.writelines(batch.data for batch in young)

    records = [
        each for batch in young if not batch.header.is_control for each in read_metadata_records(batch)
    ]
    image = apply_all(EMPTY, [record for record in records if type(record).__name__ not in BRACKETS])
    snapshot = EpochAndOffset(epoch, end - min(no_ops, _NO_OPS_PER_HOUR))
    content = snapshot_content(
        snapshot, records_of(image), last_contained_log_timestamp_ms=now_ms, now_ms=now_ms
    )
    (longest / snapshot_name(snapshot)).write_bytes(b"".join(content))
    for other in others:
        _copy_log(longest, other)


def _copy_log(source: Path, target: Path) -> None:
    for file in (*source.glob("0*"), source / EPOCHS_FILE):
        shutil.copy(file, target)


def _set_checkpoint(file: Path, directory_name: str, offset: int) -> None:
    topic, _, partition = directory_name.rpartition("-")
    prefix = f"{topic} {partition} "
    lines = file.read_text().splitlines()[2:] if file.exists() else []
    kept = [line for line in lines if not line.startswith(prefix)]
    file.write_bytes(encode_checkpoint([*kept, f"{prefix}{offset}"]))
