"""Decides which snapshots to keep at startup (Kafka's `KafkaRaftLog`)."""

from collections.abc import Iterable
from typing import NamedTuple

from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshots import parse_snapshot_name


class InconsistentSnapshots(Exception):
    """The start of the metadata log has been deleted, and no snapshot covers the missing records.

    For example, the log starts at offset 500, and the latest snapshot ends at 300. The node must not start.
    """


class RecoveredSnapshots(NamedTuple):
    """What to do with the snapshot files."""

    kept: tuple[EpochAndOffset, ...]
    """The complete snapshots at or after the log start offset, in order."""
    unneeded: tuple[str, ...]
    """Files to remove: incomplete snapshots, deleted snapshots, and snapshots older than the log."""
    restart_at: EpochAndOffset | None
    """The snapshot at which the caller must restart the log, or None.

    This is set if the node crashed after fetching a snapshot, but before emptying its log.
    """


def recover_snapshots(
    names: Iterable[str], log_start_offset: int, log_end: EpochAndOffset
) -> RecoveredSnapshots:
    """Decide what to do with each snapshot file in the directory listing `names`.

    If the log is empty, `log_end` has epoch 0. Raises `InconsistentSnapshots`.
    """
    kept: list[EpochAndOffset] = []
    unneeded: list[str] = []
    for name in sorted(names):
        file = parse_snapshot_name(name)
        if file is None:
            continue
        if file.is_complete and file.snapshot.offset >= log_start_offset:
            kept.append(file.snapshot)
        else:
            unneeded.append(name)

    kept.sort()
    latest = kept[-1] if kept else None
    if log_start_offset > 0 and latest is None:
        raise InconsistentSnapshots(
            "Inconsistent snapshot state: there must be a snapshot at an offset larger then the current log "
            f"start offset {log_start_offset}, but the latest snapshot is {latest}"
        )

    restart_at = latest if latest is not None and latest > log_end else None
    if restart_at is not None:
        unneeded += [name for name in sorted(names) if _is_older(name, restart_at) and name not in unneeded]
        kept = [restart_at]
    return RecoveredSnapshots(tuple(kept), tuple(unneeded), restart_at)


def _is_older(name: str, snapshot: EpochAndOffset) -> bool:
    file = parse_snapshot_name(name)
    return file is not None and file.snapshot < snapshot
