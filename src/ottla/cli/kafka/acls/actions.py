"""Adds, removes and lists ACLs."""

import sys
from collections.abc import Sequence

from ottla.cli.java.exceptions import execution_failure
from ottla.cli.kafka.acls.rules import Pattern, Permission, Rules
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster, Result
from ottla.client.core.admin.acls import create_acls, delete_acls, describe_acls
from ottla.client.core.call import Call
from ottla.protocol.acls import ANY, Acl, AclFilter
from ottla.protocol.authorization import ResourceType
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_ANY_PERMISSION = (None, None, ANY, ANY)


async def add(cluster: Cluster, rules: Rules) -> None:
    for pattern, permissions in rules.items():
        existing = await _call(cluster, describe_acls(_filter_for(pattern)))
        added = []
        for permission in sorted(permissions):
            if Acl._make((*pattern, *permission)) in existing:
                sys.stdout.write(f"Acl (pattern={pattern}, entry={permission}) already exists.\n")
            else:
                added.append(permission)

        if added:
            sys.stdout.write(f"Adding ACLs for resource `{pattern}`: \n {_as_lines(added)}\n\n")
            await _call(cluster, create_acls([Acl._make((*pattern, *permission)) for permission in added]))


async def remove(cluster: Cluster, rules: Rules, *, confirmed: bool) -> None:
    """Remove the given ACLs, or all of a resource's ACLs if the command line names no permissions."""
    for pattern, permissions in rules.items():
        if permissions:
            question = f"remove ACLs: \n {_as_lines(sorted(permissions))}\n from resource filter `{pattern}`"
            filters = [AclFilter._make((*pattern, *permission)) for permission in permissions]
        else:
            question = f"delete all ACLs for resource filter `{pattern}`"
            filters = [_filter_for(pattern)]

        if confirmed or _is_confirmed(f"Are you sure you want to {question}? (y/n)"):
            await _call(cluster, delete_acls(filters))


async def print_acls(cluster: Cluster, patterns: Sequence[Pattern], principals: Sequence[str]) -> None:
    """Print the matching ACLs. An empty `patterns` or `principals` matches everything."""
    filters = [_filter_for(pattern) for pattern in patterns] or [AclFilter(ANY, None, ANY, *_ANY_PERMISSION)]
    acls = {acl for filter_ in filters for acl in await _call(cluster, describe_acls(filter_))}

    if not principals:
        _print(acls)
    for principal in dict.fromkeys(principals):
        sys.stdout.write(f"ACLs for principal `{principal}`\n")
        _print({acl for acl in acls if acl.principal == principal})


def _filter_for(pattern: Pattern) -> AclFilter:
    """Return a filter that matches every ACL on the resources in `pattern`."""
    return AclFilter._make((*pattern, *_ANY_PERMISSION))


def _print(acls: set[Acl]) -> None:
    by_pattern: dict[Pattern, list[Permission]] = {}
    for acl in sorted(acls):
        pattern = Pattern(ResourceType(acl.resource_type), acl.resource_name, acl.pattern_type)
        by_pattern.setdefault(pattern, []).append(Permission(*acl[3:]))

    for pattern, permissions in by_pattern.items():
        sys.stdout.write(f"Current ACLs for resource `{pattern}`:\n{_as_lines(permissions)}\n\n")


def _as_lines(permissions: Sequence[Permission]) -> str:
    return "\n".join(f"\t{permission}" for permission in permissions)


def _is_confirmed(question: str) -> bool:
    sys.stdout.write(f"{question}\n")
    sys.stdout.flush()
    return sys.stdin.readline().rstrip("\n").lower() == "y"


async def _call(cluster: Cluster, call: Call[Result]) -> Result:
    try:
        return await cluster.call(call)
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise execution_failure(error) from error
