"""Authorization checks that several APIs share (Kafka's `AuthHelper`)."""

import logging
from collections.abc import Iterable
from typing import TYPE_CHECKING, TypeVar

from ottla.protocol.acls import SUPPORTED_OPERATIONS
from ottla.protocol.authorization import ANONYMOUS, CLUSTER, Operation, Resource
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE

if TYPE_CHECKING:
    from ottla.server.core.controller.context import ControllerContext
    from ottla.server.core.state_machine.decision import Command

Response = TypeVar("Response")

NOT_REQUESTED = -(2**31)
"""The value of a response's authorized operations field if the request did not ask for it."""


def check_cluster(operation: Operation, context: RequestContext) -> None:
    """Raise ApiError unless the client may perform `operation` on the cluster."""
    if not context.authorize(operation, CLUSTER):
        raise _permission_error(operation)


def check_group(operation: Operation, group_id: str, context: RequestContext) -> None:
    """Raise ApiError unless the client may perform `operation` on the group."""
    if not context.authorize_group(operation, group_id):
        raise ApiError(ErrorCode.GROUP_AUTHORIZATION_FAILED)


def submit(
    command: "Command[ControllerContext, Response]", operation: Operation, context: RequestContext
) -> Deferred[Response]:
    """Submit `command` to the active controller, or reject it if the client isn't authorized."""
    if context.authorize(operation, CLUSTER):
        is_client = operation is not Operation.CLUSTER_ACTION
        return context.submit(command) if is_client else context.controller.submit(command)
    return settled_deferred(command.refused(_permission_error(operation)))


def permitted_topics(
    operation: Operation, names: Iterable[str], context: RequestContext, *, if_denied: int = logging.INFO
) -> frozenset[str]:
    """Return the topics in `names` on which the client may perform `operation`."""
    return frozenset(
        [name for name in names if context.authorize_topic(operation, name, if_denied=if_denied)]
    )


def authorized_operations(resource: Resource, context: RequestContext) -> int:
    """Return the operations that the client may perform on `resource`, as a bit field of codes (KIP-430)."""
    supported = SUPPORTED_OPERATIONS[resource.type]
    return sum(
        [
            1 << operation
            for operation in supported
            if context.authorize(operation, resource, if_denied=TRACE, if_allowed=TRACE)
        ]
    )


def cluster_operations(context: RequestContext) -> int:
    """Return the authorized operations on the cluster, or 0 if the client may not describe the cluster."""
    return authorized_operations(CLUSTER, context) if context.authorize(Operation.DESCRIBE, CLUSTER) else 0


def may_use_tokens(context: RequestContext) -> bool:
    """Return whether the client may create and change delegation tokens.

    The client must be authenticated, but not by a delegation token.
    """
    return context.session.principal != ANONYMOUS and not context.session.is_by_token


def no_authorizer_error() -> ApiError:
    """Return the error for an ACL change that would have no effect, as there is no authorizer."""
    return ApiError(ErrorCode.SECURITY_DISABLED, "No Authorizer is configured.")


def _permission_error(operation: Operation) -> ApiError:
    return ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, f"Request needs {operation.name} permission.")
