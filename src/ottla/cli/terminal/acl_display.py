"""Formats ACLs as a table or as JSON."""

from collections.abc import Iterable

from ottla.cli.terminal.output import Table, table
from ottla.protocol.acls import (
    OPERATION_NAMES,
    PATTERN_TYPE_NAMES,
    PERMISSION_TYPE_NAMES,
    RESOURCE_TYPE_NAMES,
    Acl,
)


def acls_json(acls: Iterable[Acl]) -> list[dict[str, str]]:
    """Return one object per ACL, sorted by principal and resource."""
    return [
        {
            "principal": acl.principal,
            "permission": PERMISSION_TYPE_NAMES[acl.permission_type].lower(),
            "operation": OPERATION_NAMES[acl.operation].lower(),
            "resourceType": RESOURCE_TYPE_NAMES[acl.resource_type].lower(),
            "resourceName": acl.resource_name,
            "patternType": PATTERN_TYPE_NAMES[acl.pattern_type].lower(),
            "host": acl.host,
        }
        for acl in sorted(acls, key=lambda acl: (acl.principal, acl))
    ]


def acls_table(acls: Iterable[Acl]) -> Table:
    """Return a table with the same fields as the JSON."""
    titles = ("PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST")
    return table(titles, (list(fields.values()) for fields in acls_json(acls)))
