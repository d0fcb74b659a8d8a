"""Clients with different permissions. Brokers identify them by their addresses."""

from collections.abc import Iterable, Iterator

from ottla.protocol.acls import ALL_OPERATIONS, WILDCARD, Acl, PatternType, PermissionType
from ottla.protocol.authorization import CLUSTER, Operation, ResourceType

SECRET = "secret"
"""Name of a topic and of a group that most clients have no permission for."""
NODE = "127.0.0.1"
"""The node itself, and the client that prepares the tests. May do everything."""
ADMINISTRATOR = "127.0.0.2"
"""May do everything."""
STRANGER = "127.0.0.3"
"""May do nothing."""
VIEWER = "127.0.0.4"
"""May only describe."""
TENANT = "127.0.0.5"
"""May do everything with topics and groups, except with `SECRET`, and nothing with the cluster."""
BUILDER = "127.0.0.6"
"""May do everything, except look at the configurations of topics."""
NEIGHBOUR = "127.0.0.7"
"""May do everything, but only with resources of another name."""
TEAM = "127.0.0.8"
"""May do everything with names that begin with certain letters, except with `DENIED_PREFIX`."""
CLIENTS = {
    "administrator": ADMINISTRATOR,
    "stranger": STRANGER,
    "viewer": VIEWER,
    "tenant": TENANT,
    "builder": BUILDER,
    "neighbour": NEIGHBOUR,
    "team": TEAM,
}

_NAMED = (ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)
_PREFIXES, DENIED_PREFIX = "abdegnt", "descr"
_LITERAL, _PREFIXED = PatternType
_DENY, _ALLOW = PermissionType


def _acls(
    client: str,
    types: Iterable[ResourceType],
    name: str = WILDCARD,
    operation: int = ALL_OPERATIONS,
    permission: PermissionType = _ALLOW,
    pattern: PatternType = _LITERAL,
) -> Iterator[Acl]:
    """Yield an ACL for each resource type. That of the cluster has the cluster's name."""
    for type_ in types:
        own_name = CLUSTER.name if type_ == CLUSTER.type else name
        yield Acl(type_, own_name, pattern, "User:*", client, operation, permission)


ACLS = (
    *_acls(NODE, ResourceType),
    *_acls(ADMINISTRATOR, ResourceType),
    *_acls(VIEWER, ResourceType, operation=Operation.DESCRIBE),
    *_acls(VIEWER, [*_NAMED, ResourceType.CLUSTER], operation=Operation.DESCRIBE_CONFIGS),
    *_acls(TENANT, _NAMED),
    *_acls(TENANT, [ResourceType.TOPIC, ResourceType.GROUP], SECRET, permission=_DENY),
    *_acls(BUILDER, ResourceType),
    *_acls(BUILDER, [ResourceType.TOPIC], operation=Operation.DESCRIBE_CONFIGS, permission=_DENY),
    *_acls(NEIGHBOUR, _NAMED, "another"),
    *(acl for letter in _PREFIXES for acl in _acls(TEAM, _NAMED, letter, pattern=_PREFIXED)),
    *_acls(TEAM, _NAMED, DENIED_PREFIX, permission=_DENY, pattern=_PREFIXED),
)
