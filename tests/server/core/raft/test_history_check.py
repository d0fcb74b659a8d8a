"""A broker follows a quorum only after the leader has returned a batch that is known to be committed."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.fetch_response import SnapshotId
from ottla.server.core.raft.batches import read_batches
from ottla.server.core.raft.effects import BatchesRejected, LogMessage
from ottla.server.core.raft.history_check import CommittedBatch, LostMetadata
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.rpcs.replication import build_request, handle_response
from tests.server.core.raft.replica_in_memory import a_follower, fetch_response, only_partition, records, sent

EPOCH = 3
COMMITTED = records("committed").at(7, EPOCH)
CORRUPT = COMMITTED[:-2] + b"\xff\x00"


def unconfirmed() -> Replica:
    """Return a follower that has yet to check that its leader has the batch `COMMITTED`."""
    replica = a_follower(epoch=EPOCH)[0].core.replica
    replica.unconfirmed = CommittedBatch.of(next(iter(read_batches(COMMITTED))))
    replica.effects.clear()
    return replica


def test_the_committed_batch_is_requested_without_a_replica_id() -> None:
    request = build_request(unconfirmed())

    assert request.replica_state.replica_id == -1
    assert (only_partition(request).fetch_offset, only_partition(request).last_fetched_epoch) == (7, EPOCH)


def test_the_committed_batch_confirms_the_history_and_nothing_after_it_is_read() -> None:
    replica = unconfirmed()

    handle_response(replica, fetch_response(epoch=EPOCH, records=COMMITTED + CORRUPT))

    assert (replica.unconfirmed, replica.effects) == (None, [])


def test_a_later_snapshot_confirms_the_history() -> None:
    replica = unconfirmed()
    response = fetch_response(epoch=EPOCH, snapshot_id=SnapshotId(end_offset=20, epoch=EPOCH))
    response.responses[0].partitions[0].records = None

    handle_response(replica, response)

    assert replica.unconfirmed is None


def test_a_late_response_to_the_check_is_not_applied_to_the_log() -> None:
    follower, late = a_follower(epoch=EPOCH)
    follower.core.replica.unconfirmed = unconfirmed().unconfirmed
    handle_response(follower.core.replica, fetch_response(epoch=EPOCH, records=COMMITTED))

    effects = follower.respond(late, fetch_response(epoch=EPOCH, records=COMMITTED, high_watermark=8))

    assert follower.core.high_watermark is None
    assert sent(effects, FetchRequest)


@pytest.mark.parametrize("data", [b"", records("other").at(7, EPOCH)], ids=["nothing", "another batch"])
def test_a_leader_without_the_committed_batch_stops_the_broker(data: bytes) -> None:
    with pytest.raises(LostMetadata, match="committed at offset 7 in epoch 3"):
        handle_response(unconfirmed(), fetch_response(epoch=EPOCH, records=data))


def test_a_corrupt_batch_leaves_the_history_unconfirmed() -> None:
    replica = unconfirmed()

    handle_response(replica, fetch_response(epoch=EPOCH, records=CORRUPT))

    assert replica.unconfirmed is not None
    assert [type(effect) for effect in replica.effects] == [BatchesRejected]


@pytest.mark.parametrize(
    ("leader_id", "epoch", "is_reported"), [(0, EPOCH - 1, True), (-1, EPOCH - 1, False), (2, EPOCH, False)]
)
def test_only_a_leader_from_before_the_committed_batch_is_reported_as_an_error(
    leader_id: int, epoch: int, is_reported: bool
) -> None:
    replica = unconfirmed()

    handle_response(replica, fetch_response(leader_id, epoch, error_code=ErrorCode.UNKNOWN_LEADER_EPOCH))

    assert (
        any(isinstance(effect, LogMessage) and effect.is_error for effect in replica.effects) is is_reported
    )
