"""Extracts the resources and permissions from a kafka-acls command line."""

from collections.abc import Iterable
from itertools import product
from typing import Final, NamedTuple

from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.tool_formats.principals import parse_principals
from ottla.protocol.acls import (
    ALL_OPERATIONS,
    OPERATION_NAMES,
    PATTERN_TYPE_NAMES,
    PERMISSION_TYPE_NAMES,
    RESOURCE_TYPE_NAMES,
    SUPPORTED_OPERATIONS,
    WILDCARD,
    PatternType,
    PermissionType,
)
from ottla.protocol.authorization import CLUSTER, Operation, ResourceType

_RESOURCE_OPTIONS: Final = {
    "topic": ResourceType.TOPIC,
    "group": ResourceType.GROUP,
    "transactional-id": ResourceType.TRANSACTIONAL_ID,
    "delegation-token": ResourceType.DELEGATION_TOKEN,
    "user-principal": ResourceType.USER,
}
_OPERATIONS: Final = {name.replace("_", ""): number for number, name in OPERATION_NAMES.items()}
_UNKNOWN: Final = 0
_TO_PRODUCE: Final = {
    ResourceType.TOPIC: (Operation.WRITE, Operation.DESCRIBE, Operation.CREATE),
    ResourceType.TRANSACTIONAL_ID: (Operation.WRITE, Operation.DESCRIBE),
}
_TO_CONSUME: Final = {
    ResourceType.TOPIC: (Operation.READ, Operation.DESCRIBE),
    ResourceType.GROUP: (Operation.READ,),
}
_ROLES: Final = {"producer": _TO_PRODUCE, "consumer": _TO_CONSUME}


class Pattern(NamedTuple):
    """The resources that an ACL applies to, or a filter that selects resources."""

    resource_type: ResourceType
    name: str
    type: int

    def __str__(self) -> str:
        type_ = RESOURCE_TYPE_NAMES[self.resource_type]
        pattern = PATTERN_TYPE_NAMES[self.type]
        return f"ResourcePattern(resourceType={type_}, name={self.name}, patternType={pattern})"


_CLUSTER: Final = Pattern(ResourceType.CLUSTER, CLUSTER.name, PatternType.LITERAL)


class Permission(NamedTuple):
    """A rule that allows or denies an operation for a principal connecting from a given host."""

    principal: str
    host: str
    operation: int
    type: int

    def __str__(self) -> str:
        operation = OPERATION_NAMES[self.operation]
        type_ = PERMISSION_TYPE_NAMES[self.type]
        return (
            f"(principal={self.principal}, host={self.host}, operation={operation}, permissionType={type_})"
        )


Rules = dict[Pattern, set[Permission]]


def patterns(options: Options) -> list[Pattern]:
    """Return the resource patterns given on the command line."""
    words = {name: number for number, name in PATTERN_TYPE_NAMES.items()}
    pattern_type = words[options.choice("resource-pattern-type") or PatternType.LITERAL.name]

    resources = [
        Pattern(resource_type, name.strip(), pattern_type)
        for option, resource_type in _RESOURCE_OPTIONS.items()
        for name in options.texts(option)
    ]
    if pattern_type == PatternType.LITERAL and (options.has("cluster") or options.has("idempotent")):
        resources.append(_CLUSTER)
    return resources


def rules(usage: Usage, options: Options) -> Rules:
    """Return the permissions for each resource. Exits if the permissions are invalid."""
    resources = patterns(options)
    if not resources:
        usage.end(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or "
            "--delegation-token <Delegation Token ID>"
        )

    roles = [role for name, role in _ROLES.items() if options.has(name)]
    if roles:
        wanted: Rules = {}
        for role, pattern in product(roles, resources):
            if pattern.resource_type in role:
                permissions = _permissions(options, role[pattern.resource_type])
                wanted[pattern] = wanted.get(pattern, set()) | permissions
        if options.has("idempotent"):
            wanted[_CLUSTER] = _permissions(options, [Operation.IDEMPOTENT_WRITE])
    else:
        names = [name.strip().upper() for name in options.texts("operation")]
        operations = [_OPERATIONS.get(name, _UNKNOWN) for name in names] or [ALL_OPERATIONS]
        wanted = dict.fromkeys(resources, _permissions(options, operations))

    for pattern, permissions in wanted.items():
        _check_operations(usage, pattern.resource_type, permissions)
    return wanted


def _permissions(options: Options, operations: Iterable[int]) -> set[Permission]:
    return {
        Permission(str(principal), host, operation, type_)
        for word, type_ in (("allow", PermissionType.ALLOW), ("deny", PermissionType.DENY))
        for principal, host, operation in product(
            parse_principals(options.texts(f"{word}-principal")),
            [host.strip() for host in options.texts(f"{word}-host")] or [WILDCARD],
            operations,
        )
    }


def _check_operations(usage: Usage, resource_type: ResourceType, permissions: set[Permission]) -> None:
    supported = {ALL_OPERATIONS, *SUPPORTED_OPERATIONS[resource_type]}
    if not {permission.operation for permission in permissions} <= supported:
        names = ", ".join(sorted(OPERATION_NAMES[operation] for operation in supported))
        usage.end(f"ResourceType {resource_type.name} only supports operations [{names}]")
