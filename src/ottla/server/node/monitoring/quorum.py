"""Metrics for the metadata quorum, which every node reports, and for the controller."""

from math import nan

from ottla.metrics.prometheus import Family, counter, gauge
from ottla.metrics.sensors import Rates
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.node.monitoring.slices import Slices
from ottla.server.node.roles.quorum_replica import QuorumReplica
from ottla.server.requests.controller import Controller

_RAFT = "kafka_server_raftmetrics_"
_CHANNEL = "kafka_server_raftchannelmetrics_"
_CONTROLLER = "kafka_controller_kafkacontroller_"


def replica_families(replica: QuorumReplica, rates: Rates, now_s: float) -> list[Family]:
    counts = replica.driver.counts
    traffic = replica.peers.traffic
    appended, fetched, commits, commit_ms = rates.per_second(
        now_s, counts.appended_records, counts.fetched_records, counts.commits, counts.commit_time_ms
    )
    return [
        *_state(replica.driver.core.replica),
        gauge(f"{_RAFT}append_records_rate", "Records per second that the leader writes.", appended),
        gauge(f"{_RAFT}fetch_records_rate", "Records per second received from the leader.", fetched),
        gauge(
            f"{_RAFT}commit_latency_avg",
            "Milliseconds from the leader's append to its commit.",
            commit_ms / commits if commits else nan,
        ),
        counter(f"{_CHANNEL}request_total", "Requests to the quorum.", traffic.requests),
        counter(f"{_CHANNEL}response_total", "Responses from the quorum.", traffic.responses),
        counter(f"{_CHANNEL}outgoing_byte_total", "Bytes of requests to the quorum.", traffic.sent_bytes),
        counter(f"{_CHANNEL}incoming_byte_total", "Bytes of its responses.", traffic.received_bytes),
    ]


def _state(replica: Replica) -> list[Family]:
    state = replica.state
    voted = (
        replica.identity.key if isinstance(state, Leader | Candidate) else state.election_state().voted_key
    )
    return [
        gauge(
            f"{_RAFT}current_state",
            "Always 1. The label shows the node's role.",
            [({"current_state": _role(replica)}, 1)],
        ),
        gauge(f"{_RAFT}current_epoch", "The current quorum epoch.", state.epoch),
        gauge(f"{_RAFT}current_leader", "The leader's id, or -1.", _or_unknown(state.leader_id)),
        gauge(
            f"{_RAFT}current_vote",
            "The id that this node voted for, or -1.",
            -1 if voted is None else voted.node_id,
        ),
        gauge(f"{_RAFT}high_watermark", "The committed offset, or -1.", _or_unknown(replica.high_watermark)),
        gauge(f"{_RAFT}log_end_offset", "The end offset of the metadata log.", replica.log.end_offset),
        gauge(f"{_RAFT}number_of_voters", "Voters of the quorum.", len(replica.voter_set.ids)),
        gauge(
            "ottla_node_in_quorum",
            "1 on a voter that is the leader or can reach it.",
            replica.is_voter and _reaches_leader(replica),
        ),
    ]


def _reaches_leader(replica: Replica) -> bool:
    """Return whether the replica is in contact with a leader.

    It isn't enough to know who the leader is, because an isolated voter goes back to following its last
    leader each time it loses a pre-vote.
    """
    state = replica.state
    return isinstance(state, Leader) or (isinstance(state, Follower) and state.has_fetched_from_leader)


def _role(replica: Replica) -> str:
    """Return Kafka's name for the replica's current role."""
    state = replica.state
    match state:
        case Leader():
            return "leader"
        case Candidate():
            return "candidate"
        case Follower():
            return "follower" if replica.is_voter else "observer"
        case Resigned():
            return "unattached"

    name = "prospective" if isinstance(state, Prospective) else "unattached"
    return name if state.voted_key is None else f"{name}-voted"


def _or_unknown(value: int | None) -> int:
    return -1 if value is None else value


async def controller_families(controller: Controller, slices: Slices) -> list[Family]:
    """Return the controller's metrics. As in Kafka, standbys also report the metadata metrics."""
    image = controller.image
    active = controller.active_controller
    partitions = (
        partition for topic in image.topics.topics.unordered() for partition in topic.partitions.unordered()
    )

    offline = 0
    async for batch in slices.batches(partitions):
        offline += sum(partition.leader == NO_LEADER for partition in batch)

    fenced = [broker.fenced for broker in image.brokers.brokers.unordered()]
    return [
        gauge(f"{_CONTROLLER}activecontrollercount", "1 on the active controller.", active.is_active),
        gauge(f"{_CONTROLLER}offlinepartitionscount", "Partitions without a leader.", offline),
        gauge(f"{_CONTROLLER}activebrokercount", "Brokers that are not fenced.", fenced.count(False)),
        gauge(f"{_CONTROLLER}fencedbrokercount", "Brokers that are fenced.", fenced.count(True)),
        counter(
            "kafka_controller_controllerstats_uncleanleaderelections_total",
            "Elections in which this controller chose a leader that may be missing committed records.",
            active.unclean_elections,
        ),
    ]
