"""Member checks and acknowledgement handling, shared by ShareFetch and ShareAcknowledge."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.share_acknowledge_request import ShareAcknowledgeRequest
from ottla.protocol.wire.messages.share_fetch_request import ShareFetchRequest
from ottla.server.core.metadata.features import SHARE_VERSION
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.record_state import AcknowledgeType
from ottla.server.core.shares.share_partition import Acknowledgement
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.current_leader import leader_endpoints, set_leaders
from ottla.server.requests.permissions import check_group
from ottla.server.runtime.shares.share_partition_leader import PartitionFailure

_MEMBER_ID_MAX: Final = 36
_RENEWAL_FROM: Final = 2
_NOT_LEADER: Final[frozenset[int]] = frozenset(
    {ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH}
)
MemberRequest = ShareFetchRequest | ShareAcknowledgeRequest
Results = Mapping[SharePartitionKey, PartitionFailure | None]


def check_member(request: MemberRequest, context: RequestContext) -> tuple[str, str]:
    """Return the group id and member id, or raise ApiError if the request isn't allowed."""
    if not context.image.features.get(SHARE_VERSION):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    if request.group_id is None:
        raise ApiError(ErrorCode.INVALID_REQUEST, "Invalid group id in the request.")
    check_group(Operation.READ, request.group_id, context)
    if not request.member_id or len(request.member_id) > _MEMBER_ID_MAX:
        raise ApiError(ErrorCode.INVALID_REQUEST, "Invalid member id in the request.")
    return request.group_id, request.member_id


def partition_error(key: SharePartitionKey, context: RequestContext) -> ErrorCode:
    """Return an error if the partition doesn't exist or the client may not read it, or else NONE."""
    topic = context.image.topics.by_id(key.topic_id)
    if topic is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if not context.authorize_topic(Operation.READ, topic.name):
        return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return ErrorCode.NONE if key.partition in topic.partitions else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def acknowledge(
    request: MemberRequest, group_id: str, member_id: str, context: RequestContext
) -> Deferred[Results]:
    """Apply a request's acknowledgements, and return each partition's failure, or None on success."""
    types = len(AcknowledgeType) if context.version >= _RENEWAL_FROM else AcknowledgeType.RENEW.value
    allowed = frozenset(range(types)) - (frozenset() if request.is_renew_ack else {AcknowledgeType.RENEW})

    results: dict[SharePartitionKey, Deferred[PartitionFailure | None]] = {}
    for topic in request.topics:
        for data in topic.partitions:
            key = SharePartitionKey(group_id, topic.topic_id, data.partition_index)
            batches = [
                Acknowledgement(batch.first_offset, batch.last_offset, batch.acknowledge_types)
                for batch in data.acknowledgement_batches
            ]
            results[key] = _acknowledge(key, member_id, batches, allowed, context)
    return gather_deferreds(list(results.values())).then(partial(_by_key, list(results)))


def _by_key(keys: list[SharePartitionKey], failures: list[PartitionFailure | None]) -> Results:
    return dict(zip(keys, failures, strict=True))


def _acknowledge(
    key: SharePartitionKey,
    member_id: str,
    batches: list[Acknowledgement],
    allowed: frozenset[int],
    context: RequestContext,
) -> Deferred[PartitionFailure | None]:
    error = partition_error(key, context)
    if error is not ErrorCode.UNKNOWN_TOPIC_ID and not _are_valid(batches, allowed):
        error = ErrorCode.INVALID_REQUEST
    if error or not batches:
        return settled_deferred(PartitionFailure(error) if error else None)

    leader = context.broker.share_partitions().find(key)
    if leader is None:
        error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return settled_deferred(PartitionFailure(error, error.text))
    return leader.acknowledge(member_id, batches)


def _are_valid(batches: list[Acknowledgement], allowed: frozenset[int]) -> bool:
    """Return whether the acknowledgement batches are in order and have the right number of types.

    A batch has either one acknowledgement type for all its records, or one type per record.
    """
    end = -1
    for first, last, types in batches:
        if (
            not end <= first <= last
            or len(types) not in (1, last - first + 1)
            or not allowed.issuperset(types)
        ):
            return False
        end = last + 1
    return True


def add_leaders(responses: Sequence[Any], context: RequestContext, endpoint_class: Any) -> list[Any]:
    """Add the current leader to the errors for partitions that another broker leads.

    Return the addresses of those leaders.
    """
    leaders: set[int] = set()
    for topic in responses:
        failed = [
            (partition.partition_index, partition)
            for partition in topic.partitions
            if partition.error_code in _NOT_LEADER
        ]
        leaders |= set_leaders(context.image.topics.by_id(topic.topic_id), failed, _NOT_LEADER)
    return leader_endpoints(leaders, context, endpoint_class)
