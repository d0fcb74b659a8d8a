"""Confirms that a broker's metadata image is up to date."""

import asyncio
from collections.abc import Callable
from typing import Final

from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable

_TIMEOUT_S: Final = 30
_CHECKS_PER_S: Final = 20


async def catch_up(
    broker: int, broker_epoch: int, channel: ControllerChannel, image: Callable[[], MetadataImage]
) -> bool:
    """Wait until `image` includes everything committed before this call. Return False on failure.

    A deposed controller still responds to reads, so this function makes a write and waits for it to appear.
    The write allocates a block of producer ids, which any broker may do without having to use them.
    """
    request = AllocateProducerIdsRequest(broker_id=broker, broker_epoch=broker_epoch)
    try:
        response = await channel.request(request, _TIMEOUT_S)
    except ControllerUnreachable:
        return False

    for _ in range(0 if response.error_code else _TIMEOUT_S * _CHECKS_PER_S):
        if image().next_producer_id > response.producer_id_start:
            return True
        await asyncio.sleep(1 / _CHECKS_PER_S)
    return False
