"""Logs authorization decisions to `kafka.authorizer.logger`, in the same format as Kafka."""

import logging
from typing import TYPE_CHECKING, Final

from ottla.protocol.acls import (
    OPERATION_NAMES,
    PATTERN_TYPE_NAMES,
    PERMISSION_TYPE_NAMES,
    RESOURCE_TYPE_NAMES,
    Acl,
)
from ottla.protocol.authorization import Operation, Resource, Session
from ottla.server.runtime.limited_log import LimitedLog, shortened

if TYPE_CHECKING:
    from ottla.server.core.security.authorizer import Decision

LOG: Final = logging.getLogger("kafka.authorizer.logger")
TRACE: Final = 5
"""The log level for a denial that isn't final, because another check may still allow the request."""


def create_denial_log() -> LimitedLog:
    """Create the rate-limited log that a node uses, by default, for denied requests."""
    return LimitedLog(LOG, "%s more operations were denied", lines_max=500, period_ms=60_000)


def log_decision(
    level: int,
    decision: "Decision",
    session: Session,
    operation: Operation,
    resource: Resource,
    request: str,
    references: int,
) -> None:
    """Log a decision. `references` is the number of times that the request mentions the resource."""
    LOG.log(
        level,
        "Principal = %s is %s operation = %s from host = %s on resource = %s for request = %s with "
        "resourceRefCount = %d based on rule %s",
        session.principal,
        "Allowed" if decision.is_allowed else "Denied",
        operation.name,
        session.client_host,
        f"{resource.type.title}:LITERAL:{shortened(resource.name)}",
        request,
        references,
        describe_rule(decision),
    )


def describe_rule(decision: "Decision") -> str:
    """Describe the rule behind a decision, in the same words as Kafka."""
    rule = decision.rule
    if not isinstance(rule, Acl):
        return rule
    return (
        f"MatchingAcl(acl=StandardAcl[resourceType={RESOURCE_TYPE_NAMES[rule.resource_type]}, "
        f"resourceName={rule.resource_name}, patternType={PATTERN_TYPE_NAMES[rule.pattern_type]}, "
        f"principal={rule.principal}, host={rule.host}, operation={OPERATION_NAMES[rule.operation]}, "
        f"permissionType={PERMISSION_TYPE_NAMES[rule.permission_type]}])"
    )
