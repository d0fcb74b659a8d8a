"""Limits the number of elements in a client's requests.

The more elements a request has, the more time and memory it costs.
"""

from struct import Struct
from typing import Any, Final

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.primitives import ELEMENTS_MAX, Bytes, ProtocolError, Reader
from ottla.server.requests.context import RequestContext

SMALL_ELEMENTS_MAX: Final = 1_000
"""Any client may send requests with up to this many elements, and they are handled immediately."""
_WITH_PERMISSION: Final = 10_000
_PER_PARTITION: Final = 3
"""The elements allowed per partition: one for the partition, one for its topic, and one extra."""
_IN_STEPS: Final = 20_000
"""Additional elements that a request may have if its handler works in steps (`steps.py`)."""
_FORWARDED_BYTES_PER_ELEMENT: Final = 500
"""The bytes allowed per element, chosen so that a forwarded request fits within a controller's default
request size limit."""
_ONLY_EXISTING_PARTITIONS: Final = frozenset({REQUESTS["produce"].key, REQUESTS["fetch"].key})
"""Requests that are handled in one step, and that no client needs to be larger than the cluster."""
_WITH_OFFSET_METADATA: Final = frozenset({REQUESTS["offset_commit"].key, REQUESTS["txn_offset_commit"].key})
_OFFSET_METADATA_BYTES_MAX: Final = 20_000_000


class LimitedReader(Reader):
    """Decodes a large request in a worker thread.

    The first `free_text_bytes` of long strings don't count as elements.
    """

    __slots__ = ("_free_text_bytes",)

    def __init__(self, frame: Bytes, start: int, *, elements_max: int, free_text_bytes: int) -> None:
        super().__init__(frame, start, elements_max=elements_max)
        self._free_text_bytes = free_text_bytes

    def _spend_on_text(self, size: int) -> None:
        free = min(size, self._free_text_bytes)
        self._free_text_bytes -= free
        super()._spend_on_text(size - free)

    # A worker only gives up the GIL in interpreted code. Every array element of a compiled request is read
    # with one of these methods, so overriding them lets the event loop run during a long decode.

    def unpack(self, fixed: Struct) -> tuple[Any, ...]:
        return super().unpack(fixed)

    def int32(self) -> int:
        return super().int32()

    def unsigned_varint(self) -> int:
        return super().unsigned_varint()


def free_text_bytes(context: RequestContext) -> int:
    """Return how many string bytes are exempt from the element limit, to allow for offset metadata."""
    if context.header.key not in _WITH_OFFSET_METADATA:
        return 0
    per_partition = context.broker.groups.config.offset_metadata_max_bytes
    return min(_OFFSET_METADATA_BYTES_MAX, per_partition * context.image.topics.count_partitions())


def elements_max(context: RequestContext, *, is_in_steps: bool) -> int:
    """Return the number of elements that this client may send in one request. Raises AclsNotLoaded."""
    authorizer = context.authorizer
    session = context.session
    if context.connection.must_authenticate:
        return SMALL_ELEMENTS_MAX

    trusted = (Operation.CLUSTER_ACTION, Operation.ALTER, Operation.CREATE)
    if context.header.key not in _ONLY_EXISTING_PARTITIONS and (
        authorizer is None or any(authorizer.authorize(session, operation, CLUSTER) for operation in trusted)
    ):
        return ELEMENTS_MAX

    limit = SMALL_ELEMENTS_MAX
    if authorizer is None or authorizer.allows_anything(session):
        limit = _WITH_PERMISSION + _PER_PARTITION * context.image.topics.count_partitions()
    return min(ELEMENTS_MAX, limit + (_IN_STEPS if is_in_steps else 0))


def check_forwarded_size(size: int, context: RequestContext) -> None:
    """Raise ProtocolError if a request is too large for the shared connection to the controller."""
    if size > _FORWARDED_BYTES_PER_ELEMENT * SMALL_ELEMENTS_MAX:
        limit = _FORWARDED_BYTES_PER_ELEMENT * elements_max(context, is_in_steps=False)
        if size > limit:
            raise ProtocolError(
                f"{context.session.principal} may send at most {limit} bytes in one {context.title} request"
            )
