"""Detects changes to users and ACLs that could lock out the administrator or the brokers.

Both the CLI and the console use these checks. No API reveals the brokers' principals, and Apache Kafka also
hides its super users, so the checks err on the side of caution.
"""

from collections.abc import Collection, Iterable
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.security import user_of
from ottla.client.core.admin.acls import describe_acls
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.settings import ClientSettings
from ottla.overview.brokers import call_each
from ottla.overview.text import Text
from ottla.protocol.acls import ALL_OPERATIONS, Acl, AclFilter, PermissionType
from ottla.protocol.authorization import ANONYMOUS, Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode

_EVERYONE: Final = "User:*"
_USUAL_SUPER_USERS: Final = ("admin", "node")
"""The super users of `ottla start --secure`. The production set-ups use `admin` too."""


def acl_lockout_reason(
    revoked: Iterable[Acl], existing: Collection[Acl], settings: ClientSettings
) -> Text | None:
    """Return the reason why revoking these permissions is unsafe, or None if it is safe.

    Args:
        revoked: Deny ACLs that would be created, or allow ACLs that would be deleted.
        existing: All ACLs in the cluster.
        settings: The settings of the client that is making the change.
    """
    user = user_of(settings)
    own = {_EVERYONE, *possible_own_principals(settings, existing)}
    if user is None:
        own.add(str(ANONYMOUS))
    brokers = _principals_allowed(Operation.CLUSTER_ACTION, existing)

    for acl in revoked:
        name = acl.principal
        if name == f"User:{user}":
            return Text("You are logged in as {name}, so this change could lock you out.", name=name)
        if name in own and _covers(acl, Operation.ALTER, Operation.DESCRIBE):
            return Text("ACLs for {name} may apply to you, so this change could lock you out.", name=name)

        may_be_broker = name in {_EVERYONE, *brokers} or _EVERYONE in brokers
        if may_be_broker and _covers(acl, Operation.CLUSTER_ACTION):
            return Text(
                "ACLs for {name} may apply to brokers, so this change could stop replication.", name=name
            )
    return None


def first_cluster_acl_warning(created: Iterable[Acl], existing: Iterable[Acl]) -> Text | None:
    """Return a warning if this would create the first ACL on the cluster resource."""
    if not any(map(_is_on_cluster, created)) or any(map(_is_on_cluster, existing)):
        return None
    return Text(
        "This is the first ACL for the cluster resource. It locks out any administrator or broker that "
        "relies on allow.everyone.if.no.acl.found. Super users are not affected."
    )


async def password_lockout_reason(cluster: Cluster, user: str, mechanisms: Iterable[str]) -> Text | None:
    """Return why changing or deleting a password could lock out the brokers, or None if it is safe."""
    if f"User:{user}" in await application_principals(cluster):
        return None
    if not (used := await broker_mechanisms(cluster)):
        return Text(
            "Can't check whether the brokers log in as {name}. That needs DescribeConfigs on the cluster.",
            name=user,
        )
    if used.intersection(mechanisms):
        return Text("The brokers may log in as {name}, so this change could stop replication.", name=user)
    return None


async def super_user_warning(cluster: Cluster, user: str) -> Text | None:
    """Return a warning if a new user may get a super user's principal, and with it full access."""
    listed = {
        principal.strip()
        for value in await _broker_values(cluster, ["super.users"])
        for principal in (value or "").split(";")
    }
    # The usual names count too, because the list may be hidden, and the controllers may have another one.
    if f"User:{user}" not in listed and user not in (*_USUAL_SUPER_USERS, user_of(cluster.settings)):
        return None
    if await _described_acls(cluster, AclFilter(principal=f"User:{user}")) is None:
        return None
    return Text(
        "User:{name} is probably a super user. If so, anyone with this password can do everything, whatever "
        "the ACLs say.",
        name=user,
    )


def own_password_warning(user: str, settings: ClientSettings) -> Text | None:
    """Return a warning if the client is about to change its own password."""
    if user != settings.sasl_username:
        return None
    return Text("You are logged in as this user. Your client configuration will stop working.")


def own_deletion_error(user: str, settings: ClientSettings) -> Text | None:
    """Return why the client can't delete its own user, or None if `user` is someone else."""
    if user != settings.sasl_username:
        return None
    return Text(
        "You are logged in as {name}, so this change would lock you out. Log in as another user.", name=user
    )


def possible_own_principals(settings: ClientSettings, existing: Iterable[Acl]) -> set[str]:
    """Return the administrator principals that might belong to this client.

    The set is empty if the client's principal is known. It isn't always known, because brokers can map a
    certificate or a token to any name, and no API reveals the result.
    """
    user = user_of(settings)
    administrators = _principals_allowed(Operation.ALTER, existing)
    is_known = user is not None and (user == settings.sasl_username or f"User:{user}" in administrators)
    return set() if is_known else administrators


async def application_principals(cluster: Cluster) -> set[str]:
    """Return the principals that have ACLs, but none on the cluster resource.

    These principals are assumed not to be brokers, because a broker either has a cluster ACL or is a super
    user.
    """
    acls = await existing_acls(cluster, AclFilter())
    return {acl.principal for acl in acls} - {acl.principal for acl in acls if _is_on_cluster(acl)}


async def broker_mechanisms(cluster: Cluster) -> set[str | None]:
    """Return the SASL mechanisms that brokers authenticate with. No API reveals their user names."""
    names = ["sasl.mechanism.inter.broker.protocol", "sasl.mechanism.controller.protocol"]
    return await _broker_values(cluster, names)


async def _broker_values(cluster: Cluster, names: list[str]) -> set[str | None]:
    """Return the values that these settings have on any broker that reveals them."""
    brokers = [
        ConfigResource(ConfigResourceType.BROKER, str(id_)) for id_ in (await cluster.refresh([])).nodes
    ]
    responses = await call_each(cluster, (describe_configs([broker], names=names) for broker in brokers))
    return {
        entry.value
        for response in responses
        if response
        for entries in response.values()
        for entry in entries
    }


async def existing_acls(cluster: Cluster, wanted: AclFilter) -> list[Acl]:
    """Return the ACLs that match a filter, or an empty list if the cluster has no authorizer."""
    return await _described_acls(cluster, wanted) or []


async def _described_acls(cluster: Cluster, wanted: AclFilter) -> list[Acl] | None:
    """Return the ACLs that match a filter, or None if the cluster has no authorizer."""
    try:
        return await cluster.call(describe_acls(wanted))
    except ApiError as error:
        if error.code is ErrorCode.SECURITY_DISABLED:
            return None
        raise


def _principals_allowed(operation: Operation, acls: Iterable[Acl]) -> set[str]:
    return {
        acl.principal
        for acl in acls
        if acl.permission_type == PermissionType.ALLOW and _covers(acl, operation)
    }


def _covers(acl: Acl, *operations: Operation) -> bool:
    """Return whether an ACL applies to any of these cluster operations."""
    return _is_on_cluster(acl) and acl.operation in (ALL_OPERATIONS, *operations)


def _is_on_cluster(acl: Acl) -> bool:
    return acl.resource_type == ResourceType.CLUSTER
