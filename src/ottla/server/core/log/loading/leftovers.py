"""Completes or rolls back a deletion or compaction that was interrupted by a crash (`LogLoader`).

- `.deleted` files are removed.
- `.cleaned` files are removed, because compaction hadn't finished writing them. So are `.swap` files at the
  same or a higher offset, because only some of that segment's files were renamed.
- Other `.swap` files replace the segments whose offsets they cover.
"""

from collections.abc import Sequence

from ottla.protocol.records.batch import LOG_OVERHEAD, batch_size, batches
from ottla.server.core.log.files.segment_files import CLEANED, DELETED, LOG, SNAPSHOT, SWAP, offset_of
from ottla.server.core.log.segments.partition_directory import PartitionDirectory

_QUORUM_SNAPSHOT_DELETED = ".checkpoint.deleted"  # removed by the metadata log


def clear_leftovers(partition_dir: PartitionDirectory, names: Sequence[str]) -> bool:
    """Complete or roll back interrupted work. Return whether `names` included any leftover files."""
    if not any(name.endswith((DELETED, CLEANED, SWAP)) for name in names):
        return False

    cleaned = [name for name in names if name.endswith(CLEANED)]
    first_cleaned = min((offset for name in cleaned if (offset := offset_of(name)) is not None), default=None)
    swaps: list[str] = []
    for name in names:
        if name.endswith(DELETED) and not name.endswith(_QUORUM_SNAPSHOT_DELETED):
            partition_dir.disk.remove(f"{partition_dir.path}/{name}")
        elif name.endswith(SWAP) and (offset := offset_of(name)) is not None:
            if first_cleaned is not None and offset >= first_cleaned:
                partition_dir.disk.remove(f"{partition_dir.path}/{name}")
            else:
                swaps.append(name)

    if cleaned:
        # Sync the removals first. If a power cut brought back a `.swap` index after the `.cleaned` files were
        # gone, that index would be mistaken for the old segment's index.
        partition_dir.disk.sync_dir(partition_dir.path)
    for name in cleaned:
        partition_dir.disk.remove(f"{partition_dir.path}/{name}")

    if swaps:
        assert not any(partition_dir.disk.exists(f"{partition_dir.path}/{name}") for name in cleaned), (
            "incomplete files are removed before a swap is completed"
        )
        _complete_swap(partition_dir, swaps)
    return True


def _complete_swap(partition_dir: PartitionDirectory, swaps: list[str]) -> None:
    assert all(name.endswith(SWAP) for name in swaps), "only complete files replace segments"
    covered = [_offset_range(partition_dir, name) for name in swaps if name.endswith(LOG + SWAP)]
    if covered:
        first = min(start for start, _ in covered)
        end = max(end for _, end in covered)
        for name in partition_dir.disk.list(partition_dir.path):
            offset = offset_of(name)
            replaced = offset is not None and first <= offset < end
            if replaced and not name.endswith((SWAP, SNAPSHOT)):
                partition_dir.disk.remove(f"{partition_dir.path}/{name}")

    for name in swaps:
        partition_dir.disk.rename(
            f"{partition_dir.path}/{name}", f"{partition_dir.path}/{name.removesuffix(SWAP)}"
        )


def _offset_range(partition_dir: PartitionDirectory, name: str) -> tuple[int, int]:
    """Return a `.swap` segment's base offset, and the offset that follows its last record."""
    base = offset_of(name)
    assert base is not None, "a segment's name begins with its base offset"
    file = partition_dir.disk.open(f"{partition_dir.path}/{name}")

    last = 0
    position = 0
    size = file.size()
    while position + LOG_OVERHEAD <= size:
        last = position
        position = position + batch_size(file.read(position, LOG_OVERHEAD))

    last_batch = next(batches(file.read(last, size - last)), None)
    return base, base if last_batch is None else last_batch[1].last_offset + 1
