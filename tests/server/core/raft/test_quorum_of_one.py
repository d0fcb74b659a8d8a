"""A quorum of one leads immediately, and commits only synced records."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.leader_change_message import LeaderChangeMessage
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.control_records import read_control_records
from ottla.server.core.raft.effects import (
    Accepted,
    Append,
    BecameLeader,
    HighWatermarkAdvanced,
    LostLeadership,
    PersistQuorumState,
    ProposalRefused,
    ShutdownCompleted,
    SyncLog,
)
from ottla.server.core.raft.events import Fsynced, Proposed, ResignRequested, ShutdownRequested, Ticked
from tests.server.core.raft.replica_in_memory import ReplicaInMemory, records


def test_a_single_voter_elects_itself_and_first_writes_a_leader_change() -> None:
    replica = ReplicaInMemory()
    effects = replica.start()
    assert [
        type(effect) for effect in effects if isinstance(effect, PersistQuorumState | Append | SyncLog)
    ] == [
        PersistQuorumState,
        Append,
        SyncLog,
    ]
    change = read_control_records(replica.batches[0])[0]
    assert isinstance(change, LeaderChangeMessage)
    assert (change.leader_id, [voter.voter_id for voter in change.granting_voters]) == (1, [1])
    assert effects[-1] == BecameLeader(epoch=1)
    assert HighWatermarkAdvanced(1) in effects


def test_nothing_is_committed_before_it_is_synced() -> None:
    replica = ReplicaInMemory()
    replica.syncs_at_once = False
    assert HighWatermarkAdvanced(1) not in replica.start()
    assert replica.core.high_watermark is None
    assert HighWatermarkAdvanced(1) in replica.step(Fsynced())


def test_a_proposal_is_assigned_offsets_immediately_and_committed_after_the_fsync() -> None:
    replica = ReplicaInMemory()
    replica.start()
    effects = replica.step(Proposed(replica.ticket(), 1, (records("a", "b"), records("c"))))
    accepted = effects[0]
    assert isinstance(accepted, Accepted)
    assert (accepted.base_offset, accepted.end_offset) == (1, 4)
    assert effects[-1] == HighWatermarkAdvanced(4)
    assert [(batch.base_offset, batch.epoch) for batch in replica.batches] == [(0, 1), (1, 1), (3, 1)]


def test_records_proposed_during_a_sync_wait_for_the_next_one() -> None:
    replica = ReplicaInMemory()
    replica.start()
    replica.syncs_at_once = False
    assert SyncLog() in replica.step(Proposed(replica.ticket(), 1, (records("a"),)))
    assert SyncLog() not in replica.step(Proposed(replica.ticket(), 1, (records("b"),)))
    effects = replica.step(Fsynced())
    assert effects == [HighWatermarkAdvanced(2), SyncLog()]
    assert replica.step(Fsynced()) == [HighWatermarkAdvanced(3)]


def test_appends_are_collected_for_the_linger_time() -> None:
    replica = ReplicaInMemory(config=QuorumConfig(append_linger_ms=25))
    replica.start()
    assert SyncLog() not in replica.step(Proposed(replica.ticket(), 1, (records("a"),)), at_ms=100)
    assert replica.core.next_deadline() == 125
    replica.step(Proposed(replica.ticket(), 1, (records("b"),)), at_ms=120)
    assert replica.step(Ticked(), at_ms=125)[-1] == HighWatermarkAdvanced(3)


def test_a_restart_starts_a_new_epoch() -> None:
    replica = ReplicaInMemory()
    replica.start()
    replica.step(Proposed(replica.ticket(), 1, (records("a"),)))
    assert replica.restart()[-1] == BecameLeader(epoch=2)
    assert [batch.epoch for batch in replica.batches] == [1, 1, 2]
    assert replica.core.high_watermark == 3


def test_a_proposal_from_an_old_epoch_is_rejected() -> None:
    replica = ReplicaInMemory()
    replica.start()
    replica.restart()
    ticket = replica.ticket()
    assert replica.step(Proposed(ticket, 1, (records("a"),))) == [
        ProposalRefused(ticket, ErrorCode.NOT_CONTROLLER)
    ]


def test_a_controller_that_resigns_leads_again_in_a_new_epoch() -> None:
    replica = ReplicaInMemory()
    replica.start()
    assert LostLeadership(1) in replica.step(ResignRequested(1))
    deadline = replica.core.next_deadline()
    assert deadline == 1_000
    effects = replica.step(Ticked(), at_ms=deadline)
    if not any(isinstance(effect, BecameLeader) for effect in effects):
        effects = replica.step(Ticked(), at_ms=replica.core.next_deadline())
    assert effects[-1] == BecameLeader(epoch=3)


def test_a_single_voter_shuts_down_immediately() -> None:
    replica = ReplicaInMemory()
    replica.start()
    assert replica.step(ShutdownRequested(5_000)) == [LostLeadership(1), ShutdownCompleted(in_order=True)]
    ticket = replica.ticket()
    assert replica.step(Proposed(ticket, 1, (records("a"),))) == [
        ProposalRefused(ticket, ErrorCode.NOT_CONTROLLER)
    ]
    assert replica.core.next_deadline() is None
