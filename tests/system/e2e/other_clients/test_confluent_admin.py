"""Tests for managing ACLs and passwords with the confluent-kafka admin client."""

from collections.abc import Iterator

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialDeletion,
    UserScramCredentialsDescription,
    UserScramCredentialUpsertion,
)

from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.testing.brokers import running_node

TIMEOUT_S = 30
MAY_READ = (
    ResourceType.TOPIC,
    "orders",
    ResourcePatternType.PREFIXED,
    "User:alice",
    "*",
    AclOperation.READ,
    AclPermissionType.ALLOW,
)
ACL, ITS_FILTER = AclBinding(*MAY_READ), AclBindingFilter(*MAY_READ)
ITERATIONS = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 8192)


@pytest.fixture(scope="module")
def admin() -> Iterator[AdminClient]:
    with running_node(authorizer_class_name=STANDARD_AUTHORIZER, super_users="User:ANONYMOUS") as (
        _,
        ports,
        _,
    ):
        yield AdminClient({"bootstrap.servers": f"localhost:{ports.broker}"})


def test_acls_can_be_created_listed_and_deleted(admin: AdminClient) -> None:
    assert admin.create_acls([ACL])[ACL].result(TIMEOUT_S) is None
    assert admin.describe_acls(ITS_FILTER).result(TIMEOUT_S) == [ACL]
    assert admin.delete_acls([ITS_FILTER])[ITS_FILTER].result(TIMEOUT_S) == [ACL]
    assert admin.describe_acls(ITS_FILTER).result(TIMEOUT_S) == []


def test_passwords_can_be_set_listed_and_deleted(admin: AdminClient) -> None:
    password = UserScramCredentialUpsertion("alice", ITERATIONS, b"secret", b"salt")
    assert admin.alter_user_scram_credentials([password])["alice"].result(TIMEOUT_S) is None
    (found,) = _described(admin).scram_credential_infos
    assert (found.mechanism, found.iterations) == (ITERATIONS.mechanism, 8192)
    deletion = UserScramCredentialDeletion("alice", ITERATIONS.mechanism)
    assert admin.alter_user_scram_credentials([deletion])["alice"].result(TIMEOUT_S) is None
    with pytest.raises(KafkaException, match="RESOURCE_NOT_FOUND"):
        _described(admin)


def _described(admin: AdminClient) -> UserScramCredentialsDescription:
    described = admin.describe_user_scram_credentials(["alice"])
    assert isinstance(described, dict), "a list of users was given"
    found: UserScramCredentialsDescription = described["alice"].result(TIMEOUT_S)
    return found
