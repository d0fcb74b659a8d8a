"""Access control lists (KIP-11), using the same codes and names as Kafka."""

from enum import IntEnum
from typing import Final, NamedTuple

from ottla.protocol.authorization import Operation, ResourceType

ANY: Final = 1
"""The filter value that matches any resource type, pattern type, operation or permission type."""
ALL_OPERATIONS: Final = 2
"""The operation code of an ACL that applies to all operations."""
WILDCARD: Final = "*"
"""The resource name or host that makes an ACL apply to all resources or all hosts."""


class PatternType(IntEnum):
    """How an ACL's resource name is matched against actual resources. Java: `PatternType`."""

    LITERAL = 3
    PREFIXED = 4


MATCH: Final = 2
"""A pattern type for filters only. It selects all ACLs whose pattern matches the given name."""


class PermissionType(IntEnum):
    """Whether an ACL allows or denies access. Java: `AclPermissionType`."""

    DENY = 2
    ALLOW = 3


RESOURCE_TYPE_NAMES: Final = {ANY: "ANY"} | {int(member): member.name for member in ResourceType}
PATTERN_TYPE_NAMES: Final = {ANY: "ANY", MATCH: "MATCH"} | {
    int(member): member.name for member in PatternType
}
OPERATION_NAMES: Final = {ANY: "ANY", ALL_OPERATIONS: "ALL"} | {
    int(member): member.name for member in Operation
}
PERMISSION_TYPE_NAMES: Final = {ANY: "ANY"} | {int(member): member.name for member in PermissionType}


_COMMON: Final = frozenset({Operation.DESCRIBE, Operation.DESCRIBE_CONFIGS, Operation.ALTER_CONFIGS})
_READ = Operation.READ
_WRITE = Operation.WRITE
SUPPORTED_OPERATIONS: Final = {
    ResourceType.TOPIC: _COMMON | {_READ, _WRITE, Operation.CREATE, Operation.DELETE, Operation.ALTER},
    ResourceType.GROUP: _COMMON | {_READ, Operation.DELETE},
    ResourceType.CLUSTER: _COMMON
    | {Operation.CREATE, Operation.ALTER, Operation.CLUSTER_ACTION, Operation.IDEMPOTENT_WRITE},
    ResourceType.TRANSACTIONAL_ID: {Operation.DESCRIBE, _WRITE, Operation.TWO_PHASE_COMMIT},
    ResourceType.DELEGATION_TOKEN: {Operation.DESCRIBE},
    ResourceType.USER: {Operation.CREATE_TOKENS, Operation.DESCRIBE_TOKENS},
}
"""The operations that each resource type supports."""


class Acl(NamedTuple):
    """An ACL, which allows or denies a principal one operation on a resource.

    The numeric values come from `ResourceType`, `PatternType`, `Operation` and `PermissionType`. The
    operation can also be `ALL_OPERATIONS`.

    Java: `AclBinding`.
    """

    resource_type: int
    resource_name: str
    pattern_type: int
    principal: str
    host: str
    operation: int
    permission_type: int


class AclFilter(NamedTuple):
    """Selects ACLs. A field left at its default matches all values. Java: `AclBindingFilter`."""

    resource_type: int = ANY
    resource_name: str | None = None
    pattern_type: int = ANY
    principal: str | None = None
    host: str | None = None
    operation: int = ANY
    permission_type: int = ANY

    def matches(self, acl: Acl) -> bool:
        """Return whether the filter selects this ACL."""
        return (
            self.resource_type in (ANY, acl.resource_type)
            and self.pattern_type in (ANY, MATCH, acl.pattern_type)
            and self._matches_name(acl)
            and self.principal in (None, acl.principal)
            and self.host in (None, acl.host)
            and self.operation in (ANY, acl.operation)
            and self.permission_type in (ANY, acl.permission_type)
        )

    def _matches_name(self, acl: Acl) -> bool:
        if self.resource_name in (None, acl.resource_name):
            return True
        if self.resource_name is None or self.pattern_type != MATCH:
            return False
        if acl.pattern_type == PatternType.PREFIXED:
            return self.resource_name.startswith(acl.resource_name)
        return acl.resource_name == WILDCARD
