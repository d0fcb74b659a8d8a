"""Registers a controller with the active controller, so that brokers and tools can find it (KIP-919).

As in Kafka, a controller registers once the metadata.version supports registration, and registers again
whenever the metadata lists a different incarnation of this node.
"""

import asyncio
import logging
from collections.abc import Callable

from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.controller_registration_request import ControllerRegistrationRequest
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable

_log = logging.getLogger("kafka.server.ControllerRegistrationManager")
_TIMEOUT_S = 30.0
_BACKOFF = Backoff(initial_ms=100, max_ms=120_000)


class ControllerRegistrationManager:
    """Registers this controller whenever a new metadata image requires it, one request at a time."""

    def __init__(
        self,
        channel: ControllerChannel,
        request: Callable[[], ControllerRegistrationRequest],
        tasks: Tasks,
        entropy: Entropy,
    ) -> None:
        self._channel = channel
        self._request = request
        self._tasks = tasks
        self._entropy = entropy
        self._registered = self._sending = False

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        request = self._request()
        registration = image.controllers.get(request.controller_id)
        self._registered = registration is not None and registration.incarnation_id == request.incarnation_id

        level = image.features.metadata_version or 0
        if not self._registered and not self._sending and level >= metadata_version.CONTROLLER_REGISTRATION:
            self._sending = True
            self._tasks.start(self._register(request))

    async def _register(self, request: ControllerRegistrationRequest) -> None:
        failures = 0
        while not self._registered:
            try:
                response = await self._channel.request(request, _TIMEOUT_S)
            except ControllerUnreachable:
                response = None
            if response is not None and response.error_code == ErrorCode.NONE:
                break

            _log.info("Controller %d could not register. Retrying.", request.controller_id)
            failures += 1
            await asyncio.sleep(_BACKOFF.delay_s(failures, self._entropy))
        self._sending = False
