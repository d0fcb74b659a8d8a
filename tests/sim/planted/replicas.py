"""Planted bugs in `replication` that appear only with several brokers."""

from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import batches
from ottla.server.core.log.partition_log import Appended, PartitionLog
from ottla.server.core.log.producers.state import PendingProducerUpdates
from ottla.server.core.replication import fetch_plan
from ottla.server.core.replication.ack_waiters import AckWaiters
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.replication.leader import LeaderReplica, ProposeIsr
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.coordinators.coordinator_log import CoordinatorLog
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead, unannounced
from tests.sim.planted.scenarios import KILLED_COORDINATORS, KILLED_LEADERS
from tests.sim.scenarios.worlds import CLUSTER


def _a_leader_does_not_wait_for_followers() -> Plant:
    return instead(LeaderReplica, "_is_in_maximal_isr", lambda self, follower, now_ms: False)


def _min_insync_replicas_is_ignored() -> Plant:
    require = LeaderReplica.set_min_insync_replicas
    return instead(LeaderReplica, "set_min_insync_replicas", lambda self, number: require(self, 1))


def _proposed_replicas_do_not_belong_to_the_isr() -> Plant:
    """The controller may elect the replica before the leader learns that it has joined the ISR (KIP-497)."""
    propose = LeaderReplica._propose

    def forget(self: LeaderReplica, isr: frozenset[int]) -> list[ProposeIsr]:
        proposals = propose(self, isr)
        self._proposal = None
        return proposals

    return instead(LeaderReplica, "_propose", forget)


def _diverging_logs_are_not_detected() -> Plant:
    return instead(fetch_plan, "_divergence", lambda log, wanted: None)


def _a_replaced_leader_acknowledges_waiting_requests() -> Plant:
    respond = AckWaiters._respond
    return instead(
        AckWaiters, "_respond", lambda self, tickets, error: respond(self, tickets, ErrorCode.NONE)
    )


def _a_follower_accepts_any_high_watermark() -> Plant:
    return instead(FollowerReplica, "high_watermark", property(lambda self: Offset(self._committed + 1)))


def _a_new_leader_has_no_producer_state() -> Plant:
    return instead(
        PartitionLog, "_stage_assigned", lambda self, data, found, origin: PendingProducerUpdates()
    )


def _a_commit_is_effective_before_it_is_replicated() -> Plant:
    return all_of(
        instead(CoordinatorLog, "committed_end", property(lambda self: self._partition.log.log_end_offset)),
        unannounced(CoordinatorLog, "append"),
    )


def _a_follower_skips_batches_of_compacted_topics() -> Plant:
    """The gaps look like those of compaction, so only a comparison of the replicas shows them."""
    append = PartitionLog.append_as_follower

    def skip(self: PartitionLog, data: Any, epoch: LeaderEpoch, now: Now) -> Appended | None:
        found = list(batches(data))
        if self.config.compacts and len(found) > 1 and found[0][1].producer_id < 0:
            data = data[found[1][0] :]
        return append(self, data, epoch, now)

    return instead(PartitionLog, "append_as_follower", skip)


BUGS = (
    PlantedBug(
        "a follower skips batches of compacted topics",
        [Invariant.COMPACTION],
        _a_follower_skips_batches_of_compacted_topics,
        CLUSTER,
    ),
    PlantedBug(
        "a new leader has no producer state",
        [Invariant.IDEMPOTENCE, Invariant.EXACTLY_ONCE, Invariant.NO_ABORTED_READS],
        _a_new_leader_has_no_producer_state,
        CLUSTER,
        scenario=KILLED_LEADERS,
    ),
    PlantedBug(
        "a leader does not wait for followers",
        [Invariant.LEADER_COMPLETENESS, Invariant.EXCLUSIVE_ASSIGNMENT],
        _a_leader_does_not_wait_for_followers,
        CLUSTER,
    ),
    PlantedBug(
        "`min.insync.replicas` is ignored",
        [Invariant.HIGH_WATERMARK],
        _min_insync_replicas_is_ignored,
        CLUSTER,
    ),
    PlantedBug(
        "proposed replicas do not belong to the ISR",
        [Invariant.MAXIMAL_ISR],
        _proposed_replicas_do_not_belong_to_the_isr,
        CLUSTER,
    ),
    PlantedBug(
        "diverging logs are not detected",
        [Invariant.LOG_MATCHING],
        _diverging_logs_are_not_detected,
        CLUSTER,
    ),
    PlantedBug(
        "a replaced leader acknowledges waiting requests",
        [Invariant.DURABILITY],
        _a_replaced_leader_acknowledges_waiting_requests,
        CLUSTER,
    ),
    PlantedBug(
        "a follower accepts any high watermark",
        [Invariant.HIGH_WATERMARK],
        _a_follower_accepts_any_high_watermark,
        CLUSTER,
    ),
    PlantedBug(
        "a commit is effective before it is replicated",
        [Invariant.EXCLUSIVE_ASSIGNMENT, Invariant.COMMITTED_OFFSETS, Invariant.LIVENESS],
        _a_commit_is_effective_before_it_is_replicated,
        CLUSTER,
        scenario=KILLED_COORDINATORS,
    ),
)
