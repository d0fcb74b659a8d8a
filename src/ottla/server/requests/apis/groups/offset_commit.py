"""OffsetCommit (key 8): commit a group's offsets.

Versions: v2 to v4 include a retention time. Version 6 adds leader epochs, v7 instance ids (KIP-345), and v8
the flexible encoding. Version 9 adds member epochs (KIP-848) and can return GROUP_ID_NOT_FOUND, and v10
identifies topics by id.

Errors, per partition: UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, OFFSET_METADATA_TOO_LARGE. Errors that
apply to every partition: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, STALE_MEMBER_EPOCH,
REBALANCE_IN_PROGRESS, GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION, COORDINATOR_LOAD_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permissions: READ on the group and on the topic.
"""

from typing import Final

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.offset_commit_request import OffsetCommitRequest
from ottla.protocol.wire.messages.offset_commit_response import (
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.offset_commits import OffsetCommits, ResponseTypes, topic_error_response

_TOPIC_IDS_FROM: Final = 10
_RETENTION_UNTIL: Final = 4
_TYPES: Final = ResponseTypes(OffsetCommitResponseTopic, OffsetCommitResponsePartition)


def offset_commit(
    request: OffsetCommitRequest, context: RequestContext
) -> OffsetCommitResponse | Deferred[OffsetCommitResponse]:
    if not context.authorize_group(Operation.READ, request.group_id):
        error = ErrorCode.GROUP_AUTHORIZATION_FAILED
        return OffsetCommitResponse(
            topics=[topic_error_response(topic, _TYPES, error) for topic in request.topics]
        )

    version = context.version
    commits = OffsetCommits(request.topics, _TYPES, context, by_id=version >= _TOPIC_IDS_FROM)
    accepted = commits.accepted
    if not accepted:
        return OffsetCommitResponse(topics=commits.topics)

    command = CommitOffsets(
        request.group_id,
        request.generation_id_or_member_epoch,
        request.member_id,
        request.group_instance_id,
        request.retention_time_ms if version <= _RETENTION_UNTIL else -1,
        accepted,
        version,
    )
    decided = context.broker.groups.submit(request.group_id, command)
    return decided.then(lambda errors: OffsetCommitResponse(topics=commits.fill(errors)))
