"""DeleteTopics (20): delete topics by name or id, with their partitions and configurations."""

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from ottla.protocol.authorization import Operation, PermissionCheck, Resource, ResourceType, allow_all
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.protocol.wire.messages.delete_topics_response import DeletableTopicResult, DeleteTopicsResponse
from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
from ottla.server.core.controller.context import ControllerContext, check_record_limit
from ottla.server.core.controller.topics.mutation_quota import MutationCounter, no_quota
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.topics import Topic


class DeleteTopics(NamedTuple):
    """Delete the requested topics. Each topic succeeds or fails independently."""

    request: DeleteTopicsRequest
    version: int
    authorize: PermissionCheck = allow_all
    charge: MutationCounter = no_quota

    def decide(self, context: ControllerContext) -> DeleteTopicsResponse:
        if not context.config.delete_topic_enable:
            raise self._disabled_error()

        deletable: dict[Uuid, Topic] = {}
        results = list(self._resolve(context, deletable))

        records = []
        for topic in deletable.values():
            if topic.name == REMOTE_LOG_METADATA_TOPIC and _has_tiered_topic(context):
                results.append(
                    _invalid_result(
                        topic.name,
                        topic.id,
                        "This topic tracks the remote segments of the tiered topics. Delete those topics "
                        "first.",
                    )
                )
                continue
            try:
                self.charge(len(topic.partitions))
            except ApiError as refusal:
                results.append(_error_result(topic.name, topic.id, refusal.code))
            else:
                records.append(MetadataRecord(RemoveTopicRecord(topic_id=topic.id), 0))
                results.append(DeletableTopicResult(name=topic.name, topic_id=topic.id))

        context.write(*check_record_limit(records))
        return DeleteTopicsResponse(responses=results)

    def refused(self, error: ApiError) -> DeleteTopicsResponse:
        named: list[tuple[str | None, Uuid]] = [(name, ZERO) for name in self.request.topic_names]
        named += [(topic.name, Uuid(topic.topic_id)) for topic in self.request.topics]
        return DeleteTopicsResponse(
            responses=[
                DeletableTopicResult(name=name, topic_id=topic_id, error_code=error.code)
                for name, topic_id in named
            ]
        )

    def _disabled_error(self) -> ApiError:
        if self.version < 3:
            return ApiError(ErrorCode.INVALID_REQUEST, "This version does not support topic deletion.")
        return ApiError(ErrorCode.TOPIC_DELETION_DISABLED)

    def _resolve(
        self, context: ControllerContext, deletable: dict[Uuid, Topic]
    ) -> Iterator[DeletableTopicResult]:
        """Add the topics that may be deleted to `deletable`, and yield an error result for the rest."""
        names = Counter(self.request.topic_names)
        ids = Counter[Uuid]()
        for requested in self.request.topics:
            if requested.name is None and requested.topic_id == ZERO:
                yield _invalid_result(None, ZERO, "Neither topic name nor id were specified.")
            elif requested.name is not None and requested.topic_id != ZERO:
                yield _invalid_result(
                    requested.name,
                    Uuid(requested.topic_id),
                    "You may not specify both topic name and topic id.",
                )
            elif requested.name is not None:
                names[requested.name] += 1
            else:
                ids[Uuid(requested.topic_id)] += 1

        yield from self._resolve_ids(context, ids, deletable)
        yield from self._resolve_names(context, names, ids, deletable)

    def _resolve_ids(
        self, context: ControllerContext, ids: Counter[Uuid], deletable: dict[Uuid, Topic]
    ) -> Iterator[DeletableTopicResult]:
        for topic_id, count in ids.items():
            if count > 1:
                yield _invalid_result(None, topic_id, "Duplicate topic id.")
                continue
            topic = context.image.topics.by_id(topic_id)
            if topic is None:
                yield _error_result(None, topic_id, ErrorCode.UNKNOWN_TOPIC_ID)
                continue

            may_describe, may_delete = self._permissions(topic.name)
            if may_delete:
                deletable[topic_id] = topic
            else:
                name = topic.name if may_describe else None
                yield _error_result(name, topic_id, ErrorCode.TOPIC_AUTHORIZATION_FAILED)

    def _resolve_names(
        self,
        context: ControllerContext,
        names: Counter[str],
        ids: Counter[Uuid],
        deletable: dict[Uuid, Topic],
    ) -> Iterator[DeletableTopicResult]:
        for name, count in names.items():
            if count > 1:
                yield _invalid_result(name, ZERO, "Duplicate topic name.")
                continue

            topic = context.image.topics.by_name(name)
            may_describe, may_delete = self._permissions(name)
            if may_describe and topic is None:
                yield _error_result(name, ZERO, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            elif topic is None or not (may_describe and may_delete):
                yield _error_result(name, ZERO, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            elif topic.id in ids:
                deletable.pop(topic.id, None)
                message = "The provided topic name maps to an ID that was already supplied."
                yield _invalid_result(name, topic.id, message)
            else:
                deletable[topic.id] = topic

    def _permissions(self, name: str) -> tuple[bool, bool]:
        """Return whether the client may describe the topic, and whether it may delete it."""
        topic = Resource(ResourceType.TOPIC, name)
        return self.authorize(Operation.DESCRIBE, topic), self.authorize(Operation.DELETE, topic)


def _has_tiered_topic(context: ControllerContext) -> bool:
    image = context.image
    return any(image.configs.is_tiered(topic.name) for topic in image.topics.sorted_by_name())


def _error_result(name: str | None, topic_id: Uuid, code: ErrorCode) -> DeletableTopicResult:
    return DeletableTopicResult(name=name, topic_id=topic_id, error_code=code, error_message=code.text)


def _invalid_result(name: str | None, topic_id: Uuid, message: str) -> DeletableTopicResult:
    return DeletableTopicResult(
        name=name, topic_id=topic_id, error_code=ErrorCode.INVALID_REQUEST, error_message=message
    )
