"""Detects changes to users and ACLs that could lock out the administrator or the brokers.

No API reveals the super users or the brokers' principals, so these checks err on the side of caution.
"""

from collections.abc import Collection, Iterable
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.security import user_of
from ottla.client.core.settings import ClientSettings
from ottla.operations.apply.acls import possible_own_principals
from ottla.operations.apply.users import application_principals, broker_mechanisms
from ottla.protocol.acls import ALL_OPERATIONS, Acl, PermissionType
from ottla.protocol.authorization import ANONYMOUS, Operation, ResourceType

_EVERYONE: Final = "User:*"


def acl_lockout(revoked: Iterable[Acl], existing: Collection[Acl], settings: ClientSettings) -> str | None:
    """Return why it is unsafe to take permissions away, or None if it is safe.

    Args:
        revoked: Deny ACLs that would be created, or allow ACLs that would be deleted.
        existing: All ACLs in the cluster.
        settings: The settings of the client that makes the change.
    """
    user = user_of(settings)
    own = {_EVERYONE, *possible_own_principals(settings, existing)}
    if user is None:
        own.add(str(ANONYMOUS))
    brokers = {
        acl.principal
        for acl in existing
        if acl.permission_type == PermissionType.ALLOW and _covers(acl, Operation.CLUSTER_ACTION)
    }
    for acl in revoked:
        if acl.principal == f"User:{user}":
            return f"You are logged in as {acl.principal}, so this change could lock you out."
        if acl.principal in own and _covers(acl, Operation.ALTER, Operation.DESCRIBE):
            return f"ACLs for {acl.principal} may apply to you, so this change could lock you out."
        may_be_broker = acl.principal in {_EVERYONE, *brokers} or _EVERYONE in brokers
        if may_be_broker and _covers(acl, Operation.CLUSTER_ACTION):
            return f"ACLs for {acl.principal} may apply to brokers, so this change could stop replication."
    return None


async def password_lockout(cluster: Cluster, user: str, mechanisms: Iterable[str]) -> str | None:
    """Return why it is unsafe for the brokers to change or delete a password, or None if it is safe."""
    if f"User:{user}" in await application_principals(cluster):
        return None
    if not (used := await broker_mechanisms(cluster)):
        return f"Can't check whether the brokers log in as {user}. That needs DescribeConfigs on the cluster."
    if used.intersection(mechanisms):
        return f"The brokers may log in as {user}, so this change could stop replication."
    return None


def _covers(acl: Acl, *operations: Operation) -> bool:
    """Return whether an ACL is about one of these cluster operations."""
    return acl.resource_type == ResourceType.CLUSTER and acl.operation in (ALL_OPERATIONS, *operations)
