"""ListTransactions (key 66): list the transactions that this broker coordinates (KIP-664).

Versions: v1 can filter by duration (KIP-994), and v2 by a transactional id pattern (KIP-1152).

Errors: COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, INVALID_REGULAR_EXPRESSION.
"""

from collections.abc import Sequence
from typing import Final

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.list_transactions_response import ListTransactionsResponse, TransactionState
from ottla.server.core.regular_expressions import Pattern, compile_expression
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.transactions.describe import ListTransactions
from ottla.server.core.transactions.transaction_metadata import BY_NAME, TransactionMetadata
from ottla.server.requests.context import RequestContext
from ottla.server.requests.steps import Steps, run_in_worker

_INLINE_MATCH_COST_MAX: Final = 500_000
"""The most expensive pattern match that may run on the event loop, where it takes a few milliseconds.

The cost is the transactional id's size in bytes, multiplied by the number of instructions in the pattern.
"""


def list_transactions(
    request: ListTransactionsRequest, context: RequestContext
) -> Steps[ListTransactionsResponse] | Deferred[ListTransactionsResponse]:
    statuses = [BY_NAME[name] for name in request.state_filters if name in BY_NAME]
    unknown = [name for name in request.state_filters if name not in BY_NAME]
    command = ListTransactions(
        frozenset(request.producer_id_filters),
        None if not request.state_filters else frozenset(statuses),
        request.duration_filter,
    )
    pattern = _pattern(request.transactional_id_pattern)

    shard_results = context.broker.transactions.read_all(command)
    return context.pipeline.steps_after(
        shard_results, lambda results: _response(results, pattern, unknown, context), context
    )


def _pattern(text: str | None) -> Pattern | None:
    """Compile a pattern. Raises ApiError if it is invalid."""
    if not text:
        return None
    try:
        return compile_expression(text)
    except ValueError as error:
        raise ApiError(
            ErrorCode.INVALID_REGULAR_EXPRESSION,
            f"Transaction ID pattern `{text}` is not a valid regular expression: {error}.",
        ) from error


def _response(
    shard_results: Sequence[Sequence[tuple[str, TransactionMetadata]] | ErrorCode],
    pattern: Pattern | None,
    unknown: list[str],
    context: RequestContext,
) -> Steps[ListTransactionsResponse]:
    """Build the response, checking authorization first because pattern matching can be slow."""
    response = ListTransactionsResponse(unknown_state_filters=unknown)
    for transactions in shard_results:
        if isinstance(transactions, ErrorCode):
            return ListTransactionsResponse(error_code=transactions)
        for transactional_id, transaction in transactions:
            resource = Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)
            if context.authorize(Operation.DESCRIBE, resource) and (
                pattern is None or (yield from _matches(pattern, transactional_id))
            ):
                state = TransactionState(
                    transactional_id=transactional_id,
                    producer_id=transaction.producer.id,
                    transaction_state=transaction.status.kafka_name,
                )
                response.transaction_states.append(state)
            yield
    return response


def _matches(pattern: Pattern, transactional_id: str) -> Steps[bool]:
    if len(transactional_id.encode()) * pattern.programsize <= _INLINE_MATCH_COST_MAX:
        return pattern.fullmatch(transactional_id) is not None
    return (yield from run_in_worker(lambda: pattern.fullmatch(transactional_id) is not None))
