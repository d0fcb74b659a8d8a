"""Tests for AlterConfigs and IncrementalAlterConfigs."""

from typing import Any

import pytest

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages import alter_configs_request as legacy
from ottla.protocol.wire.messages import incremental_alter_configs_request as incremental
from ottla.protocol.wire.messages.clear_elr_record import ClearElrRecord
from ottla.server.core.controller.configs import AlterConfigs, IncrementalAlterConfigs
from tests.server.core.controller.cluster import Cluster

SET, DELETE, APPEND, SUBTRACT = range(4)
TOPIC, BROKER, LOGGER, METRICS, GROUP = 2, 4, 8, 16, 32
Op = tuple[str, int, str | None]
Outcome = tuple[ErrorCode, str | None]


def alter(cluster: Cluster, type_: int, name: str, *ops: Op, **how: Any) -> Outcome:
    resource = incremental.AlterConfigsResource(
        resource_type=type_,
        resource_name=name,
        configs=[
            incremental.AlterableConfig(name=key, config_operation=op, value=value) for key, op, value in ops
        ],
    )
    forwarded = how.pop("forwarded", True)
    request = incremental.IncrementalAlterConfigsRequest(resources=[resource], **how)
    (result,) = cluster.run(IncrementalAlterConfigs(request, forwarded)).responses
    assert (result.resource_type, result.resource_name) == (type_, name)
    return ErrorCode(result.error_code), result.error_message


def replace(cluster: Cluster, type_: int, name: str, **configs: str) -> Outcome:
    resource = legacy.AlterConfigsResource(
        resource_type=type_,
        resource_name=name,
        configs=[
            legacy.AlterableConfig(name=key.replace("_", "."), value=value) for key, value in configs.items()
        ],
    )
    request = legacy.AlterConfigsRequest(resources=[resource])
    (result,) = cluster.run(AlterConfigs(request)).responses
    return ErrorCode(result.error_code), result.error_message


def overrides(
    cluster: Cluster, name: str = "foo", type_: ConfigResourceType = ConfigResourceType.TOPIC
) -> dict[str, str]:
    return dict(cluster.image.configs.get(ConfigResource(type_, name)).sorted_items())


OK: Outcome = (ErrorCode.NONE, None)


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster().start_brokers(1)
    cluster.create_topic("foo", [[1]], retention_ms="1")
    return cluster


def test_set_and_delete_change_one_override(cluster: Cluster) -> None:
    assert alter(cluster, TOPIC, "foo", ("min.insync.replicas", SET, "2")) == OK
    assert overrides(cluster) == {"min.insync.replicas": "2", "retention.ms": "1"}
    assert alter(cluster, TOPIC, "foo", ("retention.ms", DELETE, None)) == OK
    assert overrides(cluster) == {"min.insync.replicas": "2"}


def test_append_and_subtract_start_from_the_default_list(cluster: Cluster) -> None:
    assert alter(cluster, TOPIC, "foo", ("cleanup.policy", APPEND, "compact")) == OK
    assert overrides(cluster)["cleanup.policy"] == "delete,compact"
    assert alter(cluster, TOPIC, "foo", ("cleanup.policy", APPEND, "compact,delete")) == OK
    assert overrides(cluster)["cleanup.policy"] == "delete,compact"
    assert alter(cluster, TOPIC, "foo", ("cleanup.policy", SUBTRACT, "delete,none")) == OK
    assert overrides(cluster)["cleanup.policy"] == "compact"


@pytest.mark.parametrize(("op", "name"), [(APPEND, "APPEND"), (SUBTRACT, "SUBTRACT")])
def test_append_is_rejected_for_values_that_are_not_lists(cluster: Cluster, op: int, name: str) -> None:
    assert alter(cluster, TOPIC, "foo", ("retention.ms", op, "1")) == (
        ErrorCode.INVALID_CONFIG,
        f"Can't {name} to key retention.ms because its type is not LIST.",
    )


def test_an_unknown_operation_is_rejected(cluster: Cluster) -> None:
    assert alter(cluster, TOPIC, "foo", ("retention.ms", 9, "1"))[0] == ErrorCode.INVALID_REQUEST


def test_alter_configs_removes_all_other_overrides(cluster: Cluster) -> None:
    assert replace(cluster, TOPIC, "foo", min_insync_replicas="2") == OK
    assert overrides(cluster) == {"min.insync.replicas": "2"}
    assert replace(cluster, TOPIC, "foo") == OK
    assert overrides(cluster) == {}


def test_an_unchanged_value_is_rewritten_only_for_broker_resources(cluster: Cluster) -> None:
    """Brokers then load files with secrets again."""
    alter(cluster, BROKER, "1", ("a", SET, "1"))
    records = len(cluster.log)
    alter(cluster, TOPIC, "foo", ("retention.ms", SET, "1"))
    assert len(cluster.log) == records
    alter(cluster, BROKER, "1", ("a", SET, "1"))
    assert len(cluster.log) == records + 1


def test_a_validate_only_request_changes_nothing(cluster: Cluster) -> None:
    assert alter(cluster, TOPIC, "foo", ("retention.ms", SET, "9"), validate_only=True) == OK
    assert overrides(cluster) == {"retention.ms": "1"}


@pytest.mark.parametrize(
    ("type_", "name"),
    [(BROKER, ""), (BROKER, "1"), (BROKER, "3000"), (GROUP, "group"), (METRICS, "subscription")],
)
def test_every_kind_of_resource_can_be_configured(cluster: Cluster, type_: int, name: str) -> None:
    assert alter(cluster, type_, name, ("a", SET, "1")) == OK
    assert overrides(cluster, name, ConfigResourceType(type_)) == {"a": "1"}


@pytest.mark.parametrize(
    ("type_", "name", "code", "message"),
    [
        (TOPIC, "bar", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The topic 'bar' does not exist."),
        (TOPIC, "", ErrorCode.INVALID_REQUEST, "Default topic resources are not allowed."),
        (
            TOPIC,
            "..",
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            "Topic name is invalid: '..' is not allowed",
        ),
        (BROKER, "7", ErrorCode.BROKER_ID_NOT_REGISTERED, "No node with id 7 found."),
        (BROKER, "one", ErrorCode.INVALID_REQUEST, "Unable to parse broker name as a base 10 number."),
        (BROKER, "-1", ErrorCode.INVALID_REQUEST, "Invalid negative broker ID."),
        (GROUP, "", ErrorCode.INVALID_REQUEST, "Default group resources are not allowed."),
        (LOGGER, "1", ErrorCode.INVALID_REQUEST, "Unexpected resource type BROKER_LOGGER."),
        (3, "x", ErrorCode.UNSUPPORTED_VERSION, "Unknown resource type 3."),
        (0, "x", ErrorCode.UNSUPPORTED_VERSION, "Unknown resource type 0."),
    ],
)
def test_invalid_resources_are_rejected(
    cluster: Cluster, type_: int, name: str, code: ErrorCode, message: str
) -> None:
    assert alter(cluster, type_, name, ("retention.ms", SET, "1")) == (code, message)
    assert replace(cluster, type_, name, retention_ms="1") == (code, message)


def test_all_changes_to_a_resource_are_rejected_if_one_value_is_invalid(cluster: Cluster) -> None:
    assert alter(cluster, TOPIC, "foo", ("retention.ms", SET, "2"), ("wrong", SET, "1")) == (
        ErrorCode.INVALID_CONFIG,
        "Unknown topic config name: wrong",
    )
    assert overrides(cluster) == {"retention.ms": "1"}


def test_the_length_of_a_value_is_limited(cluster: Cluster) -> None:
    assert alter(cluster, TOPIC, "foo", ("cleanup.policy", SET, "x" * 32_767)) == OK
    assert alter(cluster, TOPIC, "foo", ("cleanup.policy", APPEND, "y")) == (
        ErrorCode.INVALID_CONFIG,
        "The configuration value cannot be added because it exceeds the maximum value size of 32767 bytes.",
    )


def test_resources_in_a_request_are_altered_independently(cluster: Cluster) -> None:
    def wanted(name: str) -> incremental.AlterConfigsResource:
        config = incremental.AlterableConfig(name="retention.ms", config_operation=SET, value="5")
        return incremental.AlterConfigsResource(resource_type=TOPIC, resource_name=name, configs=[config])

    resources = [wanted("foo"), wanted("bar"), wanted("twice"), wanted("twice")]
    request = incremental.IncrementalAlterConfigsRequest(resources=resources)
    response = cluster.run(IncrementalAlterConfigs(request))
    assert [(each.resource_name, each.error_message) for each in response.responses] == [
        ("foo", None),
        ("bar", "The topic 'bar' does not exist."),
        ("twice", "Duplicate resource."),
    ]
    assert overrides(cluster) == {"retention.ms": "5"}


class TestEligibleLeaderReplicas:
    """With eligible leader replicas, changes of min.insync.replicas are restricted."""

    def start(self) -> Cluster:
        cluster = Cluster(elr=True).start_brokers(1)
        cluster.create_topic("foo", [[1]])
        return cluster

    def test_changing_min_isr_clears_the_eligible_leader_replicas(self) -> None:
        cluster = self.start()
        alter(cluster, TOPIC, "foo", ("min.insync.replicas", SET, "2"))
        assert cluster.log[-1].message == ClearElrRecord(topic_name="foo")
        alter(cluster, BROKER, "", ("min.insync.replicas", SET, "2"))
        assert cluster.log[-1].message == ClearElrRecord(topic_name="")

    def test_min_isr_cannot_be_set_for_a_single_broker(self) -> None:
        assert alter(self.start(), BROKER, "1", ("min.insync.replicas", SET, "2")) == (
            ErrorCode.INVALID_CONFIG,
            "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
        )

    def test_the_cluster_wide_min_isr_cannot_be_removed(self) -> None:
        assert alter(self.start(), BROKER, "", ("min.insync.replicas", DELETE, None)) == (
            ErrorCode.INVALID_CONFIG,
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.",
        )


class TestCordonedLogDirs:
    NAME = "cordoned.log.dirs"

    def test_cordoning_directories_requires_metadata_version_30(self) -> None:
        assert alter(Cluster(29).start_brokers(1), BROKER, "1", (self.NAME, SET, "/a")) == (
            ErrorCode.INVALID_CONFIG,
            "The cordoned.log.dirs configuration value cannot be set because it requires metadata.version >= "
            "4.3-IV0",
        )

    def test_a_forwarded_request_may_cordon_any_directory(self) -> None:
        assert alter(Cluster(30).start_brokers(1), BROKER, "1", (self.NAME, SET, "/a")) == OK

    def test_a_direct_request_may_only_uncordon_directories(self) -> None:
        cluster = Cluster(30).start_brokers(1)
        assert alter(cluster, BROKER, "1", (self.NAME, SET, "/a, /b")) == OK
        refused = alter(cluster, BROKER, "1", (self.NAME, SET, "/a,/c"), forwarded=False)
        assert refused == (
            ErrorCode.INVALID_CONFIG,
            "When updating cordoned.log.dirs via controllers,  the new value must be a subset of the current "
            "configuration value.",
        )
        assert alter(cluster, BROKER, "1", (self.NAME, SET, "/b"), forwarded=False) == OK
        assert alter(cluster, BROKER, "1", (self.NAME, SET, ""), forwarded=False) == OK
