"""Upgrades kraft.version from 0 to 1, which turns a static quorum into a dynamic one (KIP-853).

The leader writes the voters into the log, along with the directory ids and endpoints that they reported in
UpdateRaftVoter requests. From then on, the log defines the voters and `controller.quorum.voters` no longer
does.
"""

from ottla.server.core.raft.control_records import (
    control_records_batch,
    kraft_version_record,
    voter_set_record,
)
from ottla.server.core.raft.leader_log import append_as_leader
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.voters import VoterSet

_DYNAMIC = 1


def upgraded_voters(replica: Replica) -> VoterSet | None:
    """Return the voter set to write for the upgrade.

    Return None if this replica isn't the leader, if the quorum is already upgraded, or if any voter doesn't
    support the upgrade.
    """
    leader = replica.state
    if not isinstance(leader, Leader) or replica.voters.kraft_version >= _DYNAMIC:
        return None
    voters = leader.volatile_voters
    return voters if voters is not None and voters.support(_DYNAMIC) else None


def upgrade(replica: Replica) -> None:
    """Append the new kraft.version and voter set, if possible. Both take effect immediately."""
    leader = replica.state
    voters = upgraded_voters(replica)
    if isinstance(leader, Leader) and voters is not None:
        records = [kraft_version_record(_DYNAMIC), voter_set_record(voters)]
        append_as_leader(replica, leader, control_records_batch(records, replica.now.wall_ms))
