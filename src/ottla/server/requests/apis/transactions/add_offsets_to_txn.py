"""AddOffsetsToTxn (key 25): include a group's offset commits in a transaction (KIP-98).

Versions: v2 may return PRODUCER_FENCED (KIP-588), v3 adds the flexible encoding, and v4 may return
TRANSACTION_ABORTABLE (KIP-890).

Errors: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, or any AddPartitionsToTxn error.
"""

from ottla.java.hash_order import partition_for_key
from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.transaction_version import TV_0
from ottla.protocol.wire.messages.add_offsets_to_txn_request import AddOffsetsToTxnRequest
from ottla.protocol.wire.messages.add_offsets_to_txn_response import AddOffsetsToTxnResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.transactions.add_partitions import AddPartitions
from ottla.server.requests.context import RequestContext
from ottla.server.requests.producer_fenced import replace_producer_fenced

_PRODUCER_FENCED_FROM = 2


def add_offsets_to_txn(
    request: AddOffsetsToTxnRequest, context: RequestContext
) -> AddOffsetsToTxnResponse | Deferred[AddOffsetsToTxnResponse]:
    transactional_id = request.transactional_id
    group_id = request.group_id

    if not context.authorize(Operation.WRITE, Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)):
        return AddOffsetsToTxnResponse(error_code=ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    if not context.authorize(Operation.READ, Resource(ResourceType.GROUP, group_id)):
        return AddOffsetsToTxnResponse(error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)
    if not transactional_id:
        return AddOffsetsToTxnResponse(error_code=ErrorCode.INVALID_REQUEST)

    partition = context.broker.groups.partition_for(group_id)
    if partition is None:  # the topic will be created when the client looks up the group's coordinator
        partition = partition_for_key(group_id, context.broker.settings.offsets_topic_num_partitions)

    command = AddPartitions(
        transactional_id,
        ProducerIdAndEpoch(request.producer_id, request.producer_epoch),
        frozenset([TopicPartition(GROUP_METADATA_TOPIC, partition)]),
        client_transaction_version=TV_0,
    )
    added = context.broker.transactions.submit(transactional_id, command)
    version = context.version
    return added.then(lambda error: _response(error, version))


def _response(error: ErrorCode, version: int) -> AddOffsetsToTxnResponse:
    return AddOffsetsToTxnResponse(error_code=replace_producer_fenced(error, version, _PRODUCER_FENCED_FROM))
