"""Admin requests to brokers and controllers."""

from ottla.protocol.wire.messages import alter_configs_request as legacy
from ottla.protocol.wire.messages import incremental_alter_configs_request as incremental
from ottla.protocol.wire.messages.alter_partition_reassignments_request import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest, TopicPartitions
from ottla.protocol.wire.messages.list_partition_reassignments_request import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsTopics,
)
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from ottla.protocol.wire.messages.unregister_controller_request import UnregisterControllerRequest
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from tests.system.differential.every.resources import TOPIC, Examples, Resources

_TOPIC, _BROKER = 2, 4
_TIMEOUT_MS = 10_000


def alter_configs(resources: Resources) -> Examples:
    def of(key: str, value: str, validate_only: bool = False) -> legacy.AlterConfigsRequest:
        config = legacy.AlterableConfig(name=key, value=value)
        resource = legacy.AlterConfigsResource(resource_type=_TOPIC, resource_name=TOPIC, configs=[config])
        return legacy.AlterConfigsRequest(resources=[resource], validate_only=validate_only)

    return Examples(of("retention.ms", "-1"), of("retention.ms", "", True), of("no.such.key", "1"))


def alter_partition_reassignments(resources: Resources) -> Examples:
    def to(replicas: list[int] | None, index: int = 0) -> AlterPartitionReassignmentsRequest:
        partition = ReassignablePartition(partition_index=index, replicas=replicas)
        topics = [ReassignableTopic(name=TOPIC, partitions=[partition])]
        return AlterPartitionReassignmentsRequest(timeout_ms=_TIMEOUT_MS, topics=topics)

    return Examples(to([1]), to(None), to([9]))


def api_versions(resources: Resources) -> Examples:
    def by(name: str, cluster_id: str | None = None, node_id: int = -1) -> ApiVersionsRequest:
        return ApiVersionsRequest(
            client_software_name=name, client_software_version="1", cluster_id=cluster_id, node_id=node_id
        )

    return Examples(by("every", resources.recorder.cluster_id, 1), by("e-v.e"), by("-every"))


def create_partitions(resources: Resources) -> Examples:
    def to(count: int, name: str = TOPIC) -> CreatePartitionsRequest:
        topics = [CreatePartitionsTopic(name=name, count=count, assignments=None)]
        return CreatePartitionsRequest(topics=topics, timeout_ms=_TIMEOUT_MS, validate_only=True)

    return Examples(to(3), to(2), to(3, "absent"))


def create_topics(resources: Resources) -> Examples:
    def of(name: str, partitions: int = 1) -> CreateTopicsRequest:
        topics = [CreatableTopic(name=name, num_partitions=partitions, replication_factor=1)]
        return CreateTopicsRequest(topics=topics, timeout_ms=_TIMEOUT_MS, validate_only=True)

    new = resources.unique_name("new")
    return Examples(of(new), of(new.ljust(249, "x")), of(new, 0))


def delete_topics(resources: Resources) -> Examples:
    def of(name: str) -> DeleteTopicsRequest:
        states = [DeleteTopicState(name=name)]
        return DeleteTopicsRequest(topics=states, topic_names=[name], timeout_ms=_TIMEOUT_MS)

    resources.recorder.create(resources.unique_name("gone"))
    return Examples(
        of(resources.unique_name("gone")), DeleteTopicsRequest(timeout_ms=_TIMEOUT_MS), of("absent")
    )


def describe_cluster(resources: Resources) -> Examples:
    def of(endpoint_type: int, **more: bool) -> DescribeClusterRequest:
        return DescribeClusterRequest(endpoint_type=endpoint_type, **more)

    return Examples(of(1), of(1, include_cluster_authorized_operations=True), of(9))


def describe_configs(resources: Resources) -> Examples:
    def of(type_: int, name: str, key: str = "cleanup.policy") -> DescribeConfigsRequest:
        resource = DescribeConfigsResource(resource_type=type_, resource_name=name, configuration_keys=[key])
        return DescribeConfigsRequest(resources=[resource], include_synonyms=True)

    return Examples(of(_TOPIC, TOPIC), of(_TOPIC, TOPIC, "no.such.key"), of(_BROKER, "7"))


def elect_leaders(resources: Resources) -> Examples:
    def of(index: int, topic: str = TOPIC) -> ElectLeadersRequest:
        asked = [TopicPartitions(topic=topic, partitions=[index])]
        return ElectLeadersRequest(topic_partitions=asked, timeout_ms=_TIMEOUT_MS)

    return Examples(of(0), of(9), of(0, "absent"))


def incremental_alter_configs(resources: Resources) -> Examples:
    def of(key: str, value: str | None, operation: int = 0) -> incremental.IncrementalAlterConfigsRequest:
        config = incremental.AlterableConfig(name=key, config_operation=operation, value=value)
        resource = incremental.AlterConfigsResource(
            resource_type=_TOPIC, resource_name=TOPIC, configs=[config]
        )
        return incremental.IncrementalAlterConfigsRequest(resources=[resource])

    return Examples(of("retention.ms", "-1"), of("retention.bytes", None, 1), of("retention.ms", "1", 2))


def list_partition_reassignments(resources: Resources) -> Examples:
    def of(topic: str, index: int) -> ListPartitionReassignmentsRequest:
        topics = [ListPartitionReassignmentsTopics(name=topic, partition_indexes=[index])]
        return ListPartitionReassignmentsRequest(timeout_ms=_TIMEOUT_MS, topics=topics)

    return Examples(of(TOPIC, 0), of(TOPIC, 9), of("absent", 0))


def unregister_broker(resources: Resources) -> Examples:
    """Return requests with unknown brokers. `peers` has a valid request."""
    return Examples(*(UnregisterBrokerRequest(broker_id=each) for each in (7, 2**31 - 1, -1)))


def unregister_controller(resources: Resources) -> Examples:
    """Return requests that all fail, as they need a newer metadata.version."""
    return Examples(*(UnregisterControllerRequest(controller_id=each) for each in (7, 2**31 - 1, 1)))


def update_features(resources: Resources) -> Examples:
    def to(level: int, feature: str = "metadata.version", kind: int = 1) -> UpdateFeaturesRequest:
        update = FeatureUpdateKey(feature=feature, max_version_level=level, upgrade_type=kind)
        return UpdateFeaturesRequest(timeout_ms=_TIMEOUT_MS, feature_updates=[update], validate_only=True)

    return Examples(to(25), to(24), to(1, "no.such.feature"))
