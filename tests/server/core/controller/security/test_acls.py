"""Tests for CreateAcls and DeleteAcls."""

from typing import Any

import pytest

from ottla.protocol.acls import ALL_OPERATIONS, ANY, MATCH, Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.delete_acls_request import DeleteAclsFilter, DeleteAclsRequest
from ottla.server.core.controller.security.acls import CreateAcls, DeleteAcls
from ottla.server.core.metadata import metadata_version
from tests.server.core.controller.cluster import Cluster

ALICE = Acl(
    ResourceType.TOPIC,
    "orders",
    PatternType.LITERAL,
    "User:alice",
    "*",
    Operation.READ,
    PermissionType.ALLOW,
)
OK = (ErrorCode.NONE, "")


def create(cluster: Cluster, *acls: Acl) -> list[tuple[int, str | None]]:
    creations = []
    for acl in acls:
        fields = acl._asdict()
        creations.append(AclCreation(resource_pattern_type=fields.pop("pattern_type"), **fields))
    response = cluster.run(CreateAcls(CreateAclsRequest(creations=creations)))
    return [(each.error_code, each.error_message) for each in response.results]


def delete(cluster: Cluster, *filters: dict[str, Any]) -> Any:
    everything: dict[str, Any] = {
        "resource_type_filter": ANY,
        "resource_name_filter": None,
        "pattern_type_filter": ANY,
        "principal_filter": None,
        "host_filter": None,
        "operation": ANY,
        "permission_type": ANY,
    }
    requested = [DeleteAclsFilter(**(everything | each)) for each in filters]
    return cluster.run(DeleteAcls(DeleteAclsRequest(filters=requested))).filter_results


def stored(cluster: Cluster) -> list[Acl]:
    return sorted(acl for _, acl in cluster.image.acls.sorted_items())


def test_an_acl_is_stored_once() -> None:
    cluster = Cluster()
    assert create(cluster, ALICE, ALICE) == [OK, OK]
    assert create(cluster, ALICE) == [OK]
    assert stored(cluster) == [ALICE]


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"resource_type": ANY}, "Invalid resourceType ANY"),
        ({"resource_type": 99}, "Invalid resourceType UNKNOWN"),
        ({"pattern_type": MATCH}, "Invalid patternType MATCH"),
        ({"operation": ANY}, "Invalid operation ANY"),
        ({"permission_type": 0}, "Invalid permissionType UNKNOWN"),
        ({"resource_name": ""}, "Invalid empty resource name"),
        (
            {"resource_type": ResourceType.CLUSTER},
            "The only valid name for the CLUSTER resource is kafka-cluster",
        ),
        (
            {"principal": "alice"},
            "Could not parse principal from `alice` (no colon is present separating the principal type from "
            "the principal name)",
        ),
        ({"host": ""}, "Host pattern cannot be null or empty"),
        ({"host": "10.0.0.0/33"}, "Invalid CIDR notation '10.0.0.0/33': Value [33] not in range [0,32]"),
        ({"host": "10.0.0/8"}, "Invalid CIDR notation '10.0.0/8': Could not parse [10.0.0/8]"),
        (
            {"host": "fd00::/x"},
            "Invalid CIDR notation 'fd00::/x': Could not parse [fd00::/x] - invalid prefix length",
        ),
    ],
)
def test_an_invalid_acl_is_rejected_without_affecting_others(changes: dict[str, Any], reason: str) -> None:
    cluster = Cluster(metadata_version.CIDR_ACLS)
    assert create(cluster, ALICE._replace(**changes), ALICE) == [(ErrorCode.INVALID_REQUEST, reason), OK]
    assert stored(cluster) == [ALICE]


def test_address_ranges_require_a_newer_metadata_version() -> None:
    refusal = "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher."
    office = ALICE._replace(host="10.0.0.0/8")
    assert create(Cluster(31), office) == [(ErrorCode.UNSUPPORTED_VERSION, refusal)]
    assert create(Cluster(32), office) == [OK]


def test_a_filter_deletes_the_acls_that_match_all_its_fields() -> None:
    cluster, bob = Cluster(), ALICE._replace(principal="User:bob", operation=ALL_OPERATIONS)
    create(cluster, ALICE, bob)
    (result,) = delete(cluster, {"principal_filter": "User:bob", "resource_name_filter": "orders"})
    assert [each.principal for each in result.matching_acls] == ["User:bob"]
    assert stored(cluster) == [ALICE]


def test_filters_may_overlap() -> None:
    cluster = Cluster()
    create(cluster, ALICE)
    assert [len(result.matching_acls) for result in delete(cluster, {}, {})] == [1, 1]
    assert stored(cluster) == []


def test_a_match_filter_finds_all_patterns_that_apply_to_a_name() -> None:
    cluster = Cluster()
    prefixed = ALICE._replace(resource_name="ord", pattern_type=PatternType.PREFIXED)
    others = [ALICE._replace(resource_name="ord"), prefixed._replace(resource_name="orders.")]
    create(cluster, ALICE, prefixed, ALICE._replace(resource_name="*"), *others)
    delete(cluster, {"resource_name_filter": "orders", "pattern_type_filter": MATCH})
    assert stored(cluster) == others


@pytest.mark.parametrize(
    ("filter_", "reason"),
    [
        ({"pattern_type_filter": 99}, "Unknown patternFilter."),
        ({"permission_type": 99}, "Unknown entryFilter."),
    ],
)
def test_a_filter_with_an_unknown_enum_value_is_rejected(filter_: dict[str, Any], reason: str) -> None:
    (result,) = delete(Cluster(), filter_)
    assert (result.error_code, result.error_message) == (ErrorCode.INVALID_REQUEST, reason)
