"""Schedules the metadata log's fsyncs.

A voter's fetch only acknowledges synced records, and the leader only counts the synced part of its own log.
One sync runs at a time, and records that are appended during a sync wait for the next one.
"""

from ottla.server.core.raft.effects import SyncLog
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader


def start_sync_if_due(replica: Replica) -> None:
    """Start a sync if one is due. A leader waits for the linger time first; a follower doesn't."""
    if replica.is_syncing or not replica.must_sync or not replica.has_unsynced():
        return
    due_ms = replica.linger_deadline_ms
    if isinstance(replica.state, Leader) and due_ms is not None and due_ms > replica.now.mono_ms:
        return

    replica.linger_deadline_ms = None
    replica.syncing_to = replica.log.end_offset
    replica.is_syncing = True
    replica.emit(SyncLog())


def complete_sync(replica: Replica) -> None:
    assert replica.is_syncing, "each sync completes once"
    replica.is_syncing = False
    replica.log.synced_offset = max(replica.log.synced_offset, replica.syncing_to)


def sync_deadline(replica: Replica) -> int | None:
    """Return when the leader's linger time ends, or None if it isn't lingering."""
    waits = isinstance(replica.state, Leader) and replica.has_unsynced() and not replica.is_syncing
    return replica.linger_deadline_ms if waits else None


def truncate_log(replica: Replica, offset: int) -> None:
    """Truncate the log to `offset`. A running sync does not cover the records that replace the old ones."""
    replica.log.truncate_to(offset)
    replica.voters.truncate_from(offset)
    replica.syncing_to = min(replica.syncing_to, offset)
