"""Appends and commits records as leader."""

from ottla.server.core.raft.batches import PreparedBatch, read_batches
from ottla.server.core.raft.control_records import apply_control_records
from ottla.server.core.raft.effects import Append, BecameLeader, HighWatermarkAdvanced, LeaderChanged
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader


def append_as_leader(replica: Replica, leader: Leader, batch: PreparedBatch) -> None:
    """Append one batch. It only counts towards the high watermark once it has been synced."""
    base_offset = replica.log.end_offset
    end_offset = base_offset + batch.record_count
    data = batch.at(base_offset, leader.epoch)
    replica.log.append(leader.epoch, base_offset, end_offset)
    replica.emit(Append(leader.epoch, base_offset, end_offset, data))

    if replica.linger_deadline_ms is None:
        replica.linger_deadline_ms = replica.now.mono_ms + replica.config.append_linger_ms

    for view in read_batches(data):
        if view.is_control:
            apply_control_records(replica.voters, view)
            leader.update_voters_and_observers(replica.voter_set)
            # The batch may have changed kraft.version, which determines the format of `quorum-state`.
            replica.persist()


def commit_as_leader(replica: Replica, leader: Leader) -> None:
    """Advance the high watermark, and notify the controller when it may start writing."""
    if not leader.advance_high_watermark(replica.log.synced_offset):
        return

    assert leader.high_watermark is not None, "it was just set"
    if replica.advance_high_watermark(leader.high_watermark):
        replica.emit(HighWatermarkAdvanced(leader.high_watermark))

    if not leader.has_announced:
        leader.has_announced = True
        replica.emit(LeaderChanged(leader.epoch, leader.leader_id, dict(leader.leader_endpoints)))
        replica.emit(BecameLeader(leader.epoch))
