"""Requests that manage user permissions, credentials and quotas."""

from ottla.protocol.wire.messages.alter_client_quotas_request import (
    AlterClientQuotasRequest,
    EntityData,
    EntryData,
    OpData,
)
from ottla.protocol.wire.messages.alter_user_scram_credentials_request import (
    AlterUserScramCredentialsRequest,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.create_delegation_token_request import CreateDelegationTokenRequest
from ottla.protocol.wire.messages.delete_acls_request import DeleteAclsFilter, DeleteAclsRequest
from ottla.protocol.wire.messages.describe_acls_request import DescribeAclsRequest
from ottla.protocol.wire.messages.describe_client_quotas_request import (
    ComponentData,
    DescribeClientQuotasRequest,
)
from ottla.protocol.wire.messages.describe_delegation_token_request import DescribeDelegationTokenRequest
from ottla.protocol.wire.messages.describe_user_scram_credentials_request import (
    DescribeUserScramCredentialsRequest,
    UserName,
)
from ottla.protocol.wire.messages.expire_delegation_token_request import ExpireDelegationTokenRequest
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from tests.system.differential.every.resources import Examples, Resources

_USER, _PROTECTED = "every", "protected"
_TOPIC, _LITERAL, _READ, _ALLOW = 2, 3, 3, 3
_ANY = 1
_SHA_256 = 1


def create_acls(resources: Resources) -> Examples:
    def of(resource_name: str, host: str = "*") -> CreateAclsRequest:
        creation = AclCreation(
            resource_type=_TOPIC,
            resource_name=resource_name,
            resource_pattern_type=_LITERAL,
            principal=f"User:{_USER}",
            host=host,
            operation=_READ,
            permission_type=_ALLOW,
        )
        return CreateAclsRequest(creations=[creation])

    return Examples(of(_PROTECTED), of(_PROTECTED, "10.0.0.0/8"), of(""))


def delete_acls(resources: Resources) -> Examples:
    def of(name: str | None, operation: int = _ANY) -> DeleteAclsRequest:
        filter_ = DeleteAclsFilter(
            resource_type_filter=_TOPIC,
            resource_name_filter=name,
            pattern_type_filter=_LITERAL,
            principal_filter=f"User:{_USER}",
            host_filter=None,
            operation=operation,
            permission_type=_ANY,
        )
        return DeleteAclsRequest(filters=[filter_])

    return Examples(of(_PROTECTED), of(None), of("absent", 99))


def describe_acls(resources: Resources) -> Examples:
    def of(name: str | None, operation: int = _ANY) -> DescribeAclsRequest:
        return DescribeAclsRequest(
            resource_type_filter=_TOPIC,
            resource_name_filter=name,
            pattern_type_filter=_LITERAL,
            principal_filter="User:absent",
            host_filter=None,
            operation=operation,
            permission_type=_ANY,
        )

    return Examples(of(_PROTECTED), of(None), of("absent", 99))


def alter_user_scram_credentials(resources: Resources) -> Examples:
    def store(iterations: int) -> AlterUserScramCredentialsRequest:
        credential = ScramCredentialUpsertion(
            name=_USER, mechanism=_SHA_256, iterations=iterations, salt=b"salt", salted_password=b"salted"
        )
        return AlterUserScramCredentialsRequest(upsertions=[credential])

    deletion = ScramCredentialDeletion(name="absent", mechanism=_SHA_256)
    return Examples(store(4_096), AlterUserScramCredentialsRequest(deletions=[deletion]), store(4_095))


def describe_user_scram_credentials(resources: Resources) -> Examples:
    def of(*users: str) -> DescribeUserScramCredentialsRequest:
        return DescribeUserScramCredentialsRequest(users=[UserName(name=user) for user in users])

    return Examples(of(_USER), of(), of("absent", _USER, _USER))


def alter_client_quotas(resources: Resources) -> Examples:
    def of(value: float, key: str = "producer_byte_rate") -> AlterClientQuotasRequest:
        entity = [EntityData(entity_type="user", entity_name=_USER)]
        return AlterClientQuotasRequest(
            entries=[EntryData(entity=entity, ops=[OpData(key=key, value=value)])]
        )

    return Examples(of(1024.0), of(2.0**63), of(0.5))


def describe_client_quotas(resources: Resources) -> Examples:
    def of(type_: str, match_type: int, match: str | None) -> DescribeClientQuotasRequest:
        component = ComponentData(entity_type=type_, match_type=match_type, match=match)
        return DescribeClientQuotasRequest(components=[component], strict=True)

    return Examples(of("client-id", 2, None), of("user", 1, None), of("user", 0, None))


def create_delegation_token(resources: Resources) -> Examples:
    """Return requests that all fail, as clients of this listener do not log in."""
    of = CreateDelegationTokenRequest
    owned = of(owner_principal_type="User", owner_principal_name=_USER, max_lifetime_ms=-1)
    return Examples(of(max_lifetime_ms=1), owned, of(max_lifetime_ms=0))


def renew_delegation_token(resources: Resources) -> Examples:
    """Return requests that all fail, as clients of this listener do not log in."""
    return Examples(
        *(RenewDelegationTokenRequest(hmac=each, renew_period_ms=1) for each in (b"x", b"", b"y"))
    )


def expire_delegation_token(resources: Resources) -> Examples:
    """Return requests that all fail, as clients of this listener do not log in."""
    of = ExpireDelegationTokenRequest
    return Examples(*(of(hmac=each, expiry_time_period_ms=-1) for each in (b"x", b"", b"y")))


def describe_delegation_token(resources: Resources) -> Examples:
    """Return requests that all fail, as clients of this listener do not log in."""
    of = DescribeDelegationTokenRequest
    return Examples(of(owners=None), of(owners=[]), of())
