"""How large a client's request may be. The time and memory of a request grow with its elements."""

from typing import Final

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.wire.primitives import ELEMENTS_MAX, ProtocolError
from ottla.server.requests.context import RequestContext

SMALL_ELEMENTS_MAX: Final = 1_000
"""Every client may send such requests. They are decoded and handled at once."""
_WITH_PERMISSION: Final = 10_000
_PER_PARTITION: Final = 3
"""A request may name each partition and its topic, and one more thing about it."""
_IN_STEPS: Final = 20_000
"""Additional elements if the handler works in steps."""
_FORWARDED_BYTES_PER_ELEMENT: Final = 500
"""The largest forwarded request then fits into an Envelope that a controller accepts by default."""


def elements_max(context: RequestContext, *, is_in_steps: bool) -> int:
    """Return the number of elements that this client may send in one request. Raises AclsNotLoaded."""
    login, authorizer, session = context.connection.login, context.authorizer, context.session
    if login is not None and login.identity is None:
        return SMALL_ELEMENTS_MAX
    trusted = (Operation.CLUSTER_ACTION, Operation.ALTER, Operation.CREATE)
    if authorizer is None or any(authorizer.authorize(session, operation, CLUSTER) for operation in trusted):
        return ELEMENTS_MAX
    limit = SMALL_ELEMENTS_MAX
    if authorizer.allows_anything(session):
        limit = _WITH_PERMISSION + _PER_PARTITION * context.image.topics.count_partitions()
    return min(ELEMENTS_MAX, limit + (_IN_STEPS if is_in_steps else 0))


def check_forwarded_size(size: int, context: RequestContext) -> None:
    """Raise ProtocolError if a request is too large for the connection to the controller, which all share."""
    if size > _FORWARDED_BYTES_PER_ELEMENT * SMALL_ELEMENTS_MAX:
        limit = _FORWARDED_BYTES_PER_ELEMENT * elements_max(context, is_in_steps=False)
        if size > limit:
            raise ProtocolError(
                f"{context.session.principal} may send {limit} bytes in a request of {context.title}"
            )
