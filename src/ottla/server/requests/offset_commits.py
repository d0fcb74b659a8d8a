"""Validates the offsets in OffsetCommit and TxnOffsetCommit requests, and builds the response."""

from typing import Any, NamedTuple

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.offsets.commit import OffsetToCommit
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.requests.context import RequestContext


class ResponseTypes(NamedTuple):
    """The response classes for OffsetCommit or TxnOffsetCommit, which use the same field names."""

    topic: Any
    partition: Any


class OffsetCommits:
    """Collects the valid offsets from a request, and builds up its response."""

    def __init__(
        self, topics: list[Any], types: ResponseTypes, context: RequestContext, *, by_id: bool
    ) -> None:
        """Set `by_id` if the request identifies topics by id rather than by name."""
        self._types = types
        self._context = context
        self._by_id = by_id
        self._accepted: list[tuple[OffsetToCommit, Any]] = []
        self.topics = [self._topic(topic) for topic in topics]
        """The response's topic entries."""

    @property
    def accepted(self) -> tuple[OffsetToCommit, ...]:
        """The offsets that passed validation, for the group coordinator to accept or reject."""
        return tuple([offset for offset, _ in self._accepted])

    def fill(self, errors: tuple[ErrorCode, ...] | CommandRefused) -> list[Any]:
        """Write the coordinator's decision into the response's topic entries, and return them."""
        if isinstance(errors, CommandRefused):
            errors = (errors.error,) * len(self._accepted)
        for (_, result), error in zip(self._accepted, errors, strict=True):
            result.error_code = error
        return self.topics

    def _topic(self, topic: Any) -> Any:
        topics = self._context.image.topics
        existing = topics.by_id(topic.topic_id) if self._by_id else topics.by_name(topic.name)
        if existing is None and self._by_id:
            return topic_error_response(topic, self._types, ErrorCode.UNKNOWN_TOPIC_ID)
        if not self._context.authorize_topic(Operation.READ, topic.name, topic.topic_id):
            return topic_error_response(topic, self._types, ErrorCode.TOPIC_AUTHORIZATION_FAILED)

        response = self._types.topic(name=topic.name, topic_id=topic.topic_id)
        for partition in topic.partitions:
            result = self._types.partition(partition_index=partition.partition_index)
            response.partitions.append(result)
            if existing is None or partition.partition_index not in existing.partitions:
                result.error_code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                continue

            offset = OffsetToCommit(
                existing.name,
                existing.id,
                partition.partition_index,
                partition.committed_offset,
                partition.committed_leader_epoch,
                partition.committed_metadata,
            )
            self._accepted.append((offset, result))
        return response


def topic_error_response(topic: Any, types: ResponseTypes, error: ErrorCode) -> Any:
    """Build a topic's response entry, with the same error for every partition."""
    return types.topic(
        name=topic.name,
        topic_id=topic.topic_id,
        partitions=[
            types.partition(partition_index=partition.partition_index, error_code=error)
            for partition in topic.partitions
        ],
    )
