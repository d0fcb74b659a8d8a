"""Preconditions and completion logic shared by AddRaftVoter and RemoveRaftVoter (KIP-853).

Only one change may be in progress at a time, and it can only start once the previous voter set is committed.
This guarantees that the majorities before and after the change overlap.
"""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.messages.add_raft_voter_response import AddRaftVoterResponse
from ottla.protocol.wire.messages.remove_raft_voter_response import RemoveRaftVoterResponse
from ottla.server.core.raft.control_records import control_records_batch, voter_set_record
from ottla.server.core.raft.effects import Respond
from ottla.server.core.raft.leader_log import append_as_leader
from ottla.server.core.raft.replica import Replica, VoterChange
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.rpcs.envelope import has_valid_cluster_id, validate_leader_only_request
from ottla.server.core.raft.voters import VoterSet

Response = type[AddRaftVoterResponse] | type[RemoveRaftVoterResponse]


class Refusal(NamedTuple):
    """Why a voter change was rejected. If there is no `message`, Kafka's text for the error is used."""

    error: ErrorCode
    message: str | None = None


def changeable_voters(replica: Replica, cluster_id: str | None, verb: str) -> VoterSet | Refusal:
    """Return the committed voter set if it can be changed now, or else the reason why not.

    `verb` is either "adding" or "removing", for use in error messages.
    """
    if not has_valid_cluster_id(replica, cluster_id):
        return Refusal(
            ErrorCode.INCONSISTENT_CLUSTER_ID,
            f'The given id "{cluster_id}" doesn\'t match the cluster id "{replica.identity.cluster_id}"',
        )
    refused = validate_leader_only_request(replica, replica.state.epoch)
    leader = replica.state
    if refused is not None or not isinstance(leader, Leader):
        return Refusal(refused or ErrorCode.NOT_LEADER_OR_FOLLOWER)

    if replica.voter_change is not None:
        return Refusal(
            ErrorCode.REQUEST_TIMED_OUT,
            "Request timed out waiting for leader to handle previous voter change request",
        )
    if leader.high_watermark is None:
        return Refusal(
            ErrorCode.REQUEST_TIMED_OUT,
            "Request timed out waiting for leader to establish HWM and fence previous voter changes",
        )
    if replica.voters.kraft_version == 0:
        return Refusal(
            ErrorCode.UNSUPPORTED_VERSION,
            f"Cluster doesn't support {verb} voter because the kraft.version feature is 0",
        )

    offset = replica.voters.last_offset
    if offset is None or offset >= leader.high_watermark:
        return Refusal(
            ErrorCode.REQUEST_TIMED_OUT,
            "Request timed out waiting for voters to commit the latest voter change at "
            f"{'Optional.empty' if offset is None else f'Optional[{offset}]'} with HWM "
            f"{leader.high_watermark}",
        )

    return replica.voter_set


def append_voters(replica: Replica, voters: VoterSet) -> int:
    """Append the new voter set, which takes effect immediately. Return the offset after its record."""
    leader = replica.state
    assert isinstance(leader, Leader), "only a leader changes the voters"
    append_as_leader(replica, leader, control_records_batch([voter_set_record(voters)], replica.now.wall_ms))
    return replica.log.end_offset


def refuse(replica: Replica, ticket: Ticket, response: Response, refusal: Refusal) -> None:
    """Send `refusal` as the response to the request with this ticket."""
    message = refusal.message
    if message is None and refusal.error is not ErrorCode.NONE:
        message = refusal.error.text
    replica.emit(Respond(ticket, response(error_code=refusal.error, error_message=message)))


def end_change(replica: Replica, change: VoterChange, error: ErrorCode, message: str | None = None) -> None:
    """Respond to the voter change's request, and allow the next change to start."""
    replica.voter_change = None
    if change.ticket is not None:
        refuse(replica, change.ticket, change.response, Refusal(error, message))


def end_due_change(replica: Replica) -> None:
    """Finish the change if it is committed, has timed out, or this replica is no longer the leader."""
    change = replica.voter_change
    leader = replica.state
    if change is None:
        return

    if not isinstance(leader, Leader) or replica.shutdown is not None:
        end_change(replica, change, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    elif change.end_offset is not None and change.end_offset <= (leader.high_watermark or 0):
        end_change(replica, change, ErrorCode.NONE)
    elif change.deadline_ms <= replica.now.mono_ms:
        end_change(replica, change, ErrorCode.REQUEST_TIMED_OUT)
