"""InitProducerId (key 22): assign an id and epoch to an idempotent or transactional producer (KIP-98).

Versions: v2 adds the flexible encoding, and v3 the producer's current id and epoch (KIP-360). Version 4 may
return PRODUCER_FENCED (KIP-588), and v5 TRANSACTION_ABORTABLE. Version 6 adds two-phase commit (KIP-939),
which is rejected, as it is in Kafka when `transaction.two.phase.commit.enable` is false.

Errors: INVALID_REQUEST for an empty transactional id, or an epoch without a producer id;
COORDINATOR_LOAD_IN_PROGRESS while no producer id is available; INVALID_TRANSACTION_TIMEOUT,
CONCURRENT_TRANSACTIONS, PRODUCER_FENCED (INVALID_PRODUCER_EPOCH before v4), UNSUPPORTED_VERSION,
NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE.

Permissions: WRITE on the transactional id. A producer without one needs IDEMPOTENT_WRITE on the cluster or
WRITE on at least one topic.
"""

from ottla.protocol.authorization import CLUSTER, Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.init_producer_id_response import InitProducerIdResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.transactions.init_producer_id import InitializedProducer, InitProducerId
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.producer_fenced import replace_producer_fenced

_NONE = -1
_PRODUCER_FENCED_FROM = 4


def init_producer_id(
    request: InitProducerIdRequest, context: RequestContext
) -> InitProducerIdResponse | Deferred[InitProducerIdResponse]:
    if refusal := _permission_error(request.transactional_id, context):
        return _error_response(refusal)
    if request.transactional_id == "" or (request.producer_id == _NONE) != (request.producer_epoch == _NONE):
        return _error_response(ErrorCode.INVALID_REQUEST)

    if request.transactional_id is not None:
        return _start_transactional(request, request.transactional_id, context)

    producer_id = context.broker.producer_ids.generate()
    return (
        producer_id.then(_idempotent_response)
        if isinstance(producer_id, Deferred)
        else _idempotent_response(producer_id)
    )


def _start_transactional(
    request: InitProducerIdRequest, transactional_id: str, context: RequestContext
) -> InitProducerIdResponse | Deferred[InitProducerIdResponse]:
    transactions = context.broker.transactions
    if request.enable2_pc:
        return _error_response(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    if request.keep_prepared_txn:
        return _error_response(ErrorCode.UNSUPPORTED_VERSION)
    if not 0 < request.transaction_timeout_ms <= transactions.config.transaction_max_timeout_ms:
        return _error_response(ErrorCode.INVALID_TRANSACTION_TIMEOUT)

    current = ProducerIdAndEpoch(request.producer_id, request.producer_epoch)
    command = InitProducerId(
        transactional_id, request.transaction_timeout_ms, None if current == NO_PRODUCER else current
    )
    version = context.version
    return transactions.submit(transactional_id, command).then(
        lambda started: _transactional_response(started, version)
    )


def _transactional_response(started: InitializedProducer, version: int) -> InitProducerIdResponse:
    error, producer = started
    error = replace_producer_fenced(error, version, _PRODUCER_FENCED_FROM)
    return InitProducerIdResponse(error_code=error, producer_id=producer.id, producer_epoch=producer.epoch)


def _permission_error(transactional_id: str | None, context: RequestContext) -> ErrorCode | None:
    """Return the authorization error, or None if the client is authorized."""
    if transactional_id is not None:
        resource = Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)
        is_permitted = context.authorize(Operation.WRITE, resource)
        return None if is_permitted else ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED

    is_permitted = context.authorize(
        Operation.IDEMPOTENT_WRITE, CLUSTER, if_denied=TRACE
    ) or context.authorize_any(Operation.WRITE, ResourceType.TOPIC)
    return None if is_permitted else ErrorCode.CLUSTER_AUTHORIZATION_FAILED


def _idempotent_response(producer_id: int | None) -> InitProducerIdResponse:
    if producer_id is None:
        return _error_response(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return InitProducerIdResponse(producer_id=producer_id, producer_epoch=0)


def _error_response(error: ErrorCode) -> InitProducerIdResponse:
    return InitProducerIdResponse(error_code=error, producer_id=_NONE, producer_epoch=_NONE)
