"""Helpers shared by all quorum RPCs, for validating requests and reporting the leader."""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple, Protocol, TypeVar

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.effects import LogMessage
from ottla.server.core.raft.replica import InconsistentQuorum, Replica
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.transitions import is_consistent, maybe_transition
from ottla.server.core.raft.voters import Address, Endpoints, ReplicaKey

PARTITION = 0


class NamedAddress(Protocol):
    """A listener in a request."""

    name: str
    host: str
    port: int


class NodeAddress(Protocol):
    """A node's address in a response, for the listener on which the request arrived."""

    node_id: int
    host: str
    port: int


class LeaderAndEpoch(NamedTuple):
    """The leader and epoch in a response."""

    leader_id: int | None
    epoch: int
    endpoints: Endpoints


N = TypeVar("N")


def leader_nodes(replica: Replica, listener: str, node: Callable[..., N], *, is_supported: bool) -> list[N]:
    """Return `NodeEndpoints`: the leader's address on `listener`, if the version supports it."""
    address = replica.state.leader_endpoints.get(listener)
    if not is_supported or address is None or replica.state.leader_id is None:
        return []
    return [node(node_id=replica.state.leader_id, host=address.host, port=address.port)]


def leader_id_or_none(replica: Replica) -> int:
    """Return the leader id to put in a response, or -1 if there is no leader."""
    return replica.state.leader_id if replica.state.leader_id is not None else -1


def named_endpoints(listeners: Iterable[NamedAddress]) -> Endpoints:
    return {listener.name.upper(): Address(listener.host, listener.port) for listener in listeners}


def only_partition(
    topics: Sequence[Any], *, topic_name: str = "topic_name", index: str = "partition_index"
) -> Any:
    """Return a message's entry for the metadata partition, or None if that isn't its only partition."""
    if len(topics) != 1 or getattr(topics[0], topic_name) != METADATA_TOPIC or len(topics[0].partitions) != 1:
        return None
    partition = topics[0].partitions[0]
    return partition if getattr(partition, index) == PARTITION else None


def error_of(code: int) -> ErrorCode:
    """Return the error with this code, or UNKNOWN_SERVER_ERROR for an unknown code."""
    try:
        return ErrorCode(code)
    except ValueError:
        return ErrorCode.UNKNOWN_SERVER_ERROR


def has_valid_cluster_id(replica: Replica, cluster_id: str | None) -> bool:
    """Return whether a request's cluster id is either absent or correct."""
    return cluster_id is None or cluster_id == replica.identity.cluster_id


def is_for_this_replica(replica: Replica, voter_id: int, directory_id: bytes) -> bool:
    """Return whether a request is addressed to this replica. Old versions send -1, which is valid."""
    return voter_id < 0 or ReplicaKey(voter_id, Uuid(directory_id)) in (
        replica.identity.key,
        ReplicaKey(replica.node_id),
    )


def validate_voter_only_request(replica: Replica, remote_id: int, epoch: int) -> ErrorCode | None:
    """Return the error for a request from the voter `remote_id`, or None if it is valid."""
    if epoch < replica.state.epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    return ErrorCode.INVALID_REQUEST if remote_id < 0 else None


def validate_claimed_leadership(replica: Replica, leader_id: int, epoch: int) -> ErrorCode | None:
    """Return the error for a request from a node that claims to lead `epoch`, or None if it is valid.

    An epoch can only have one leader. A request from a second leader is rejected with an error, whereas a
    response that names a second leader halts this node.
    """
    refused = validate_voter_only_request(replica, leader_id, epoch)
    if refused is None and not is_consistent(replica, leader_id, epoch):
        return ErrorCode.INVALID_REQUEST
    return refused


def validate_leader_only_request(replica: Replica, epoch: int) -> ErrorCode | None:
    """Return the error for a request that only the leader of `epoch` can handle, or None if it is valid."""
    if epoch < replica.state.epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    if epoch > replica.state.epoch:
        return ErrorCode.UNKNOWN_LEADER_EPOCH
    if not isinstance(replica.state, Leader):
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return ErrorCode.BROKER_NOT_AVAILABLE if replica.shutdown is not None else None


def leadership_in(
    replica: Replica, leader_id: int, epoch: int, nodes: Iterable[NodeAddress]
) -> LeaderAndEpoch:
    """Return the leader named in a response. Its address comes from `nodes`, or else the voter set."""
    if leader_id < 0:
        return LeaderAndEpoch(None, epoch, {})
    listener = replica.identity.listener
    address = next((Address(node.host, node.port) for node in nodes if node.node_id == leader_id), None)
    endpoints = {listener: address} if address is not None else replica.voter_set.endpoints(leader_id)
    return LeaderAndEpoch(leader_id, epoch, endpoints)


def handle_common_response(replica: Replica, error: ErrorCode, leadership: LeaderAndEpoch) -> bool | None:
    """Handle the errors and leader information that are common to all responses.

    Return None if the API's own handler should continue, True if the response has been fully handled, or
    False to retry after the backoff.
    """
    before = replica.state
    if error is ErrorCode.UNKNOWN_LEADER_EPOCH:
        return False
    if leadership.epoch < before.epoch:
        return True
    if leadership.leader_id == replica.node_id and not is_consistent(
        replica, replica.node_id, leadership.epoch
    ):
        # This node led the epoch before it lost its disk. The others will elect a new leader.
        return False

    if leadership.epoch > before.epoch or error in (
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ):
        maybe_transition(replica, leadership.leader_id, leadership.epoch, leadership.endpoints)
        # If the response told us nothing new, back off before the next request.
        return replica.state is not before
    if leadership.leader_id is not None and replica.state.leader_id is None and leadership.endpoints:
        # If the bootstrap server is itself the leader, its response also carries an observer's first records.
        maybe_transition(replica, leadership.leader_id, leadership.epoch, leadership.endpoints)
        return None if error is ErrorCode.NONE else True

    if error is ErrorCode.BROKER_NOT_AVAILABLE:
        return False
    if error is ErrorCode.INVALID_VOTER_KEY:
        return True
    if error is ErrorCode.INVALID_REQUEST:
        raise InconsistentQuorum("Received unexpected invalid request error")
    return None


def handle_top_level_error(replica: Replica, error: ErrorCode, response: Message) -> bool:
    """Log a response's top-level error, and return False so that the request is retried after a backoff."""
    if error is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
        raise InconsistentQuorum("Received cluster authorization error in response")

    if error is not ErrorCode.BROKER_NOT_AVAILABLE:
        name = re.sub(r"\B(?=[A-Z])", "_", type(response).__name__.removesuffix("Response")).upper()
        text = f"Unexpected error {error.name} in {name} response"
        if error is ErrorCode.INCONSISTENT_CLUSTER_ID:
            text += (
                f". This node's log directories belong to cluster {replica.identity.cluster_id}, but the "
                "node that it contacted belongs to a different cluster. Check log.dirs, and "
                "controller.quorum.voters or controller.quorum.bootstrap.servers"
            )
        replica.emit(LogMessage(text, is_error=True))
    return False
