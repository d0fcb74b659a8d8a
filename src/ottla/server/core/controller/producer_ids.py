"""AllocateProducerIds (67): allocate blocks of a thousand producer ids to brokers (KIP-730)."""

from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.protocol.wire.messages.allocate_producer_ids_response import AllocateProducerIdsResponse
from ottla.protocol.wire.messages.producer_ids_record import ProducerIdsRecord
from ottla.server.core.controller.brokers.heartbeats import registered
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata.producer_ids import BLOCK_SIZE
from ottla.server.core.metadata.record import MetadataRecord

_ID_MAX: Final = 2**63 - 1


class AllocateProducerIds(NamedTuple):
    """Allocate the next block of producer ids to a broker."""

    request: AllocateProducerIdsRequest

    def decide(self, context: ControllerContext) -> AllocateProducerIdsResponse:
        broker = registered(context, self.request.broker_id, self.request.broker_epoch)
        first = max(context.image.next_producer_id, 0)
        if first > _ID_MAX - BLOCK_SIZE:
            raise ApiError(
                ErrorCode.UNKNOWN_SERVER_ERROR,
                "Exhausted all producerIds as the next block's end producerId has exceeded the int64 type "
                "limit",
            )

        record = ProducerIdsRecord(
            broker_id=broker.id, broker_epoch=broker.epoch, next_producer_id=first + BLOCK_SIZE
        )
        context.write(MetadataRecord(record, 0))
        return AllocateProducerIdsResponse(producer_id_start=first, producer_id_len=BLOCK_SIZE)

    def refused(self, error: ApiError) -> AllocateProducerIdsResponse:
        return AllocateProducerIdsResponse(error_code=error.code)
