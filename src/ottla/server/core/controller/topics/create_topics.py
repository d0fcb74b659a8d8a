"""CreateTopics (19): create topics with their configurations and partitions."""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Final, NamedTuple

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import METADATA_TOPIC, collision_key, topic_name_error
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.create_topics_response import (
    CreatableTopicConfigs,
    CreatableTopicResult,
    CreateTopicsResponse,
)
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.config.defaults import default_replication_factor
from ottla.server.core.controller.alter_configs import Alteration, alter_config_records
from ottla.server.core.controller.context import ControllerContext, check_record_limit, message_of
from ottla.server.core.controller.topic_configs import broker_overrides, cluster_overrides
from ottla.server.core.controller.topics.assignment import manual_partition, placed_partitions
from ottla.server.core.controller.topics.mutation_quota import MutationCounter, no_quota
from ottla.server.core.controller.topics.placement import usable_brokers
from ottla.server.core.metadata.configs import AlterConfigOp
from ottla.server.core.metadata.partitions import PartitionRegistration, record_of
from ottla.server.core.metadata.record import MetadataRecord

PARTITIONS_MAX: Final = 10_000
"""The maximum number of partitions that one request may create (`MAX_PARTITIONS_PER_BATCH`)."""


class CreateTopics(NamedTuple):
    """Create the requested topics. Each topic succeeds or fails independently.

    The caller must already have removed any topics that the client isn't authorized to create.
    """

    request: CreateTopicsRequest
    describable: frozenset[str]
    """Topics whose configuration the client is authorized to see in the response."""
    forwarded: bool = True
    """Whether the request was forwarded by a broker, which has already run the broker-side checks."""
    charge: MutationCounter = no_quota

    def decide(self, context: ControllerContext) -> CreateTopicsResponse:
        _check_size(self.request, context.config.num_partitions)

        records: list[MetadataRecord] = []
        results: dict[str, CreatableTopicResult] = {}
        occurrences = Counter(topic.name for topic in self.request.topics)
        # Cached, because the topics in a request usually share the same overrides, if they have any.
        effective_configs = cache(partial(_effective_configs, context))
        for topic in self.request.topics:
            try:
                _check_request(topic.name, occurrences[topic.name])
                created = self._create(context, topic, effective_configs)
            except ApiError as refusal:
                results[topic.name] = _error_result(topic, refusal)
            else:
                records += created.records
                results[topic.name] = created.result

        check_record_limit(records)
        if not self.request.validate_only:
            context.write(*records)
        return CreateTopicsResponse(topics=list(results.values()))

    def refused(self, error: ApiError) -> CreateTopicsResponse:
        return CreateTopicsResponse(topics=[_error_result(topic, error) for topic in self.request.topics])

    def _create(
        self, context: ControllerContext, topic: CreatableTopic, effective_configs: "_EffectiveConfigs"
    ) -> "_Created":
        _check_name(context, topic.name)
        alterations = _alterations(topic)
        resource = ConfigResource(ConfigResourceType.TOPIC, topic.name)
        configs = alter_config_records(context, resource, alterations, exists=False, forwarded=self.forwarded)

        partitions = _assign_manually(context, topic) if topic.assignments else _place(context, topic)
        self.charge(len(partitions))

        topic_id = context.entropy.uuid()
        records = [
            MetadataRecord(TopicRecord(name=topic.name, topic_id=topic_id), 0),
            *configs,
            *(_partition_record(context, topic_id, *numbered) for numbered in enumerate(partitions)),
        ]
        return _Created(records, self._result(topic, topic_id, partitions, effective_configs))

    def _result(
        self,
        topic: CreatableTopic,
        topic_id: Uuid,
        partitions: Sequence[PartitionRegistration],
        effective_configs: "_EffectiveConfigs",
    ) -> CreatableTopicResult:
        result = CreatableTopicResult(name=topic.name, topic_id=topic_id, error_message=None)
        if topic.name not in self.describable:
            result.topic_config_error_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
            return result

        result.num_partitions = len(partitions)
        result.replication_factor = len(partitions[0].replicas)
        result.configs = effective_configs(
            tuple((config.name, config.value or "") for config in topic.configs)
        )
        return result


_EffectiveConfigs = Callable[[tuple[tuple[str, str], ...]], list[CreatableTopicConfigs]]


def _effective_configs(
    context: ControllerContext, configs: tuple[tuple[str, str], ...]
) -> list[CreatableTopicConfigs]:
    """Return the effective configuration for a topic whose overrides are `configs`."""
    effective = context.config.rules.effective_topic_configs(
        dict(configs),
        dict(broker_overrides(context).sorted_items()),
        dict(cluster_overrides(context).sorted_items()),
    )
    return [
        CreatableTopicConfigs(
            name=config.name,
            value=None if config.is_sensitive else config.value,
            read_only=config.read_only,
            config_source=config.source,
            is_sensitive=config.is_sensitive,
        )
        for config in effective
    ]


class _Created(NamedTuple):
    records: list[MetadataRecord]
    result: CreatableTopicResult


def _check_size(request: CreateTopicsRequest, num_partitions: int) -> None:
    """Reject a request that asks for too many partitions.

    This check runs before replica placement allocates memory for the partitions.
    """
    total = 0
    for topic in request.topics:
        if topic.assignments:
            total += len(topic.assignments)
        else:
            total += num_partitions if topic.num_partitions == -1 else max(topic.num_partitions, 0)
    if total > PARTITIONS_MAX:
        raise ApiError(ErrorCode.POLICY_VIOLATION, "Excessively large number of partitions per request.")


def _check_request(name: str, occurrences: int) -> None:
    if occurrences > 1:
        raise ApiError(ErrorCode.INVALID_REQUEST, "Duplicate topic name.")
    if name == METADATA_TOPIC:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Creation of internal topic {name} is prohibited.")


def _check_name(context: ControllerContext, name: str) -> None:
    if context.image.topics.by_name(name) is not None:
        raise ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{name}' already exists.")

    colliding = context.state.names.get(collision_key(name))
    if colliding is not None:
        raise ApiError(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"Topic '{name}' collides with existing topic: {colliding[0]}",
        )

    refusal = topic_name_error(name)
    if refusal is not None:
        raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, refusal)


def _alterations(topic: CreatableTopic) -> list[Alteration]:
    nulls = [config.name for config in topic.configs if config.value is None]
    if nulls:
        raise ApiError(
            ErrorCode.INVALID_CONFIG, "Null value not supported for topic configs: " + ",".join(nulls)
        )
    return [Alteration(config.name, AlterConfigOp.SET, config.value) for config in topic.configs]


def _assign_manually(context: ControllerContext, topic: CreatableTopic) -> list[PartitionRegistration]:
    if topic.replication_factor != -1:
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.",
        )
    if topic.num_partitions != -1:
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        )

    partitions: dict[int, PartitionRegistration] = {}
    replication_factor = None
    for assignment in topic.assignments:
        partition_id = assignment.partition_index
        if partition_id in partitions:
            raise ApiError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"Found multiple manual partition assignments for partition {partition_id}",
            )
        partitions[partition_id] = manual_partition(
            context, assignment.broker_ids, partition_id, replication_factor
        )
        replication_factor = len(assignment.broker_ids)

    if sorted(partitions) != list(range(len(partitions))):
        raise ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "partitions should be a consecutive 0-based integer sequence",
        )
    return [partition for _, partition in sorted(partitions.items())]


def _place(context: ControllerContext, topic: CreatableTopic) -> list[PartitionRegistration]:
    if topic.replication_factor < -1 or topic.replication_factor == 0:
        raise ApiError(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        )
    if topic.num_partitions < -1 or topic.num_partitions == 0:
        raise ApiError(
            ErrorCode.INVALID_PARTITIONS, "Number of partitions was set to an invalid non-positive value."
        )

    config = context.config
    count = config.num_partitions if topic.num_partitions == -1 else topic.num_partitions
    factor = config.default_replication_factor if topic.replication_factor == -1 else topic.replication_factor
    if factor == -1:
        factor = default_replication_factor(len(usable_brokers(context.image.brokers)))
    try:
        return placed_partitions(context, count, factor)
    except ApiError as refusal:
        raise ApiError(
            refusal.code, f"Unable to replicate the partition {factor} time(s): {refusal.message}"
        ) from None


def _partition_record(
    context: ControllerContext, topic_id: Uuid, partition_id: int, partition: PartitionRegistration
) -> MetadataRecord:
    return record_of(partition, topic_id, partition_id, context.level, context.image.features.elr_enabled)


def _error_result(topic: CreatableTopic, refusal: ApiError) -> CreatableTopicResult:
    return CreatableTopicResult(name=topic.name, error_code=refusal.code, error_message=message_of(refusal))
