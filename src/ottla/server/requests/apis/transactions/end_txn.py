"""EndTxn (key 26): commit or abort a producer's transaction (KIP-98).

Versions: v2 may return PRODUCER_FENCED (KIP-588), and v3 adds the flexible encoding. Version 4 may return
TRANSACTION_ABORTABLE, and v5 returns the producer's next id and epoch (KIP-890).

Errors: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, INVALID_REQUEST, INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED
(INVALID_PRODUCER_EPOCH before v2), INVALID_TXN_STATE, CONCURRENT_TRANSACTIONS, NOT_COORDINATOR,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE.
"""

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch
from ottla.protocol.transaction_version import TV_0, TV_2
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.end_txn_response import EndTxnResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.transactions.end_transaction import EndedTransaction, EndTransaction
from ottla.server.requests.context import RequestContext
from ottla.server.requests.producer_fenced import replace_producer_fenced

_PRODUCER_FENCED_FROM = 2
_TV_2_FROM = 5


def end_txn(request: EndTxnRequest, context: RequestContext) -> EndTxnResponse | Deferred[EndTxnResponse]:
    transactional_id = request.transactional_id
    version = context.version
    if not context.authorize(Operation.WRITE, Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)):
        return EndTxnResponse(error_code=ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    if not transactional_id:
        return _response(EndedTransaction(ErrorCode.INVALID_REQUEST), version)

    command = EndTransaction(
        transactional_id,
        ProducerIdAndEpoch(request.producer_id, request.producer_epoch),
        request.committed,
        client_transaction_version=TV_2 if version >= _TV_2_FROM else TV_0,
    )
    ended = context.broker.transactions.submit(transactional_id, command)
    return ended.then(lambda ended: _response(ended, version))


def _response(ended: EndedTransaction, version: int) -> EndTxnResponse:
    error, producer = ended
    error = replace_producer_fenced(error, version, _PRODUCER_FENCED_FROM)
    return EndTxnResponse(error_code=error, producer_id=producer.id, producer_epoch=producer.epoch)
