"""Completes a transaction, which either publishes or discards the offsets committed in it."""

from typing import TYPE_CHECKING, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.state_machine.transaction_marker import TransactionMarker

if TYPE_CHECKING:
    from ottla.server.core.groups.context import GroupsContext


class CompleteTransaction(NamedTuple):
    """Write the commit or abort marker for a producer's transaction."""

    marker: TransactionMarker

    def decide(self, context: "GroupsContext") -> ErrorCode:
        context.write(self.marker)
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code
