"""Plans and exports ACLs.

The YAML files list ACLs by principal, where `ana` is short for `User:ana`.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import groupby, product
from operator import attrgetter
from typing import Any, Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.security import user_of
from ottla.client.core.admin.acls import create_acls, delete_acls, describe_acls
from ottla.operations.apply.change import (
    ApplyRefused,
    PlannedChange,
    alter_permission_error,
    resource_error_context,
)
from ottla.operations.apply.declarations import AclRule
from ottla.overview.access_mistakes import host_mistake, name_mistake, operation_mistake
from ottla.overview.lockout import possible_own_principals
from ottla.protocol.acls import (
    ANY,
    OPERATION_NAMES,
    WILDCARD,
    Acl,
    AclFilter,
    PatternType,
    PermissionType,
)
from ottla.protocol.authorization import CLUSTER, ResourceType
from ottla.protocol.errors import ApiError, ErrorCode

_OPERATIONS: Final = {name.replace("_", ""): code for code, name in OPERATION_NAMES.items() if code != ANY}
_MAY_BE_OWN: Final = (
    "This may be your own principal, in which case deleting its ACLs would lock you out. Declare its rules "
    "to keep them, or declare it with `[]` to delete them."
)


async def export_acls(cluster: Cluster) -> dict[str, list[AclRule]] | None:
    """Return the cluster's ACL rules by principal, or None if it has no authorizer."""
    try:
        acls = await cluster.call(describe_acls(AclFilter()))
    except ApiError as error:
        if error.code is ErrorCode.SECURITY_DISABLED:
            return None
        raise

    rules = defaultdict[str, list[AclRule]](list)
    for acl, operations in _with_operations(acls).items():
        kind = ResourceType(acl.resource_type)
        fields: dict[str, Any] = {
            PermissionType(acl.permission_type).name.lower(): operations,
            kind.name.lower(): kind is ResourceType.CLUSTER or _pattern(acl),
        }
        is_literal = acl.pattern_type == PatternType.LITERAL and name_mistake(acl) is not None
        rules[acl.principal].append(AclRule(**fields, literal=is_literal, host=acl.host))
    return dict(rules)


async def plan_acls(cluster: Cluster, rules: Mapping[str, Sequence[AclRule]]) -> AsyncIterator[PlannedChange]:
    """Yield the changes that make the cluster's ACLs match `rules`.

    All new ACLs are created in one change, because a resource's first ACL can lock out every other user.
    """
    with resource_error_context("ACLs"):
        described = await cluster.call(describe_acls(AclFilter()))
    existing = set(described)

    wanted: set[Acl] = set()
    for name, own_rules in rules.items():
        with resource_error_context(f"ACLs of {name}", ValueError):
            own = {acl: rule for rule in own_rules for acl in acls_of(principal_of(name), rule)}
            for acl in own.keys() - existing:
                check_acl(acl)
                if not own[acl].literal and (mistake := name_mistake(acl)):
                    raise ApplyRefused(f"{mistake} If you mean exactly this name, add `literal: true`.")
            wanted.update(own)

    forbidden = await alter_permission_error(cluster)
    if added := sorted(wanted - existing):
        create = partial(cluster.call, create_acls(added))
        yield PlannedChange("create", "ACLs", create, details=_lines("+", added), refusal=forbidden)

    user = f"User:{user_of(cluster.settings)}"
    doubtful = possible_own_principals(cluster.settings, existing) - set(map(principal_of, rules))
    by_principal = attrgetter("principal")
    for principal, group in groupby(sorted(existing - wanted, key=by_principal), by_principal):
        if principal != user:
            removed = list(group)
            yield PlannedChange(
                "delete",
                f"ACLs of {principal}",
                partial(cluster.call, delete_acls([AclFilter(*acl) for acl in removed])),
                details=_lines("-", removed),
                refusal=forbidden or (_MAY_BE_OWN if principal in doubtful else None),
            )


def principal_of(name: str) -> str:
    """Add `User:` to a name that has no principal type."""
    return name if ":" in name else f"User:{name}"


def acls_of(principal: str, rule: AclRule) -> Iterator[Acl]:
    """Yield an ACL for each operation and resource in a rule.

    Raises ApplyRefused if the rule is invalid.
    """
    resources = patterns_of(rule)
    operations = [
        (kind, name) for kind in PermissionType for name in _names(getattr(rule, kind.name.lower()))
    ]
    if not (resources and operations):
        raise ApplyRefused("A rule needs operations and resources, such as {allow: read, topic: vitals}.")
    for pattern, (permission, operation) in product(resources, operations):
        yield Acl(*pattern, principal, rule.host, operation_code(operation), permission)


def patterns_of(rule: AclRule) -> list[tuple[ResourceType, str, PatternType]]:
    """Return the type, name and pattern type of each resource in a rule."""
    patterns = []
    for kind in ResourceType:
        for name in _names(getattr(rule, kind.name.lower())):
            if _is_prefix(name) and not rule.literal:
                patterns.append((kind, name[:-1], PatternType.PREFIXED))
            else:
                patterns.append((kind, name, PatternType.LITERAL))
    return patterns


def operation_code(name: str) -> int:
    """Parse an operation such as `describe_configs` or `DescribeConfigs`. Raises ApplyRefused."""
    if (code := _OPERATIONS.get(name.upper().replace("_", ""))) is None:
        raise ApplyRefused(f"{name} is not one of the operations {_operation_names(_OPERATIONS.values())}.")
    return code


def check_acl(acl: Acl) -> None:
    """Reject an ACL that could never match."""
    if mistake := operation_mistake(acl) or host_mistake(acl):
        raise ApplyRefused(mistake)


def _names(value: str | list[str] | bool) -> list[str]:
    if isinstance(value, bool):
        return [CLUSTER.name] if value else []
    return [value] if isinstance(value, str) else value


def _operation_names(codes: Iterable[int]) -> str:
    return ", ".join(OPERATION_NAMES[code].lower() for code in sorted(codes))


def _is_prefix(name: str) -> bool:
    return name.endswith(WILDCARD) and name != WILDCARD


def _pattern(acl: Acl) -> str:
    return acl.resource_name + (WILDCARD if acl.pattern_type == PatternType.PREFIXED else "")


def _with_operations(acls: Iterable[Acl]) -> dict[Acl, list[str]]:
    """Group together the ACLs that differ only in their operation."""
    operations = defaultdict[Acl, list[str]](list)
    for acl in sorted(acls, key=lambda acl: (acl.principal, acl)):
        operations[acl._replace(operation=ANY)].append(OPERATION_NAMES[acl.operation].lower())
    return operations


def _lines(sign: str, acls: Iterable[Acl]) -> list[str]:
    return [
        f"{sign} {PermissionType(acl.permission_type).name.lower()} {acl.principal} {', '.join(operations)} "
        f"on {ResourceType(acl.resource_type).name.lower()} {_pattern(acl)}"
        + ("" if acl.host == WILDCARD else f" from {acl.host}")
        for acl, operations in _with_operations(acls).items()
    ]
