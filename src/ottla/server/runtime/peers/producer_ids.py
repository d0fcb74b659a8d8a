"""Hands out producer ids from blocks allocated by the controller (KIP-730, `RPCProducerIdManager`)."""

from collections import deque
from collections.abc import Callable

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable

_TIMEOUT_S = 30.0
_PREFETCH_BELOW = 100
"""The next block is requested in advance when fewer than this many ids remain."""


class ProducerIds:
    """Hands out unique producer ids. Any that remain when the process exits are never used."""

    def __init__(
        self, broker_id: int, broker_epoch: Callable[[], int], channel: ControllerChannel, tasks: Tasks
    ) -> None:
        self._broker_id = broker_id
        self._broker_epoch = broker_epoch
        self._channel = channel
        self._tasks = tasks
        self._blocks: deque[range] = deque()
        self._waiting: deque[Deferred[int | None]] = deque()
        self._is_requesting = False

    def generate(self) -> int | Deferred[int | None]:
        """Return a new id, or a Deferred if no id is available yet.

        The deferred result is None if the controller doesn't respond in time.
        """
        producer_id = self._next()
        if producer_id is not None:
            return producer_id
        deferred: Deferred[int | None] = Deferred()
        self._waiting.append(deferred)
        return deferred

    def generate_now(self) -> int:
        """Return a new id. Raises ApiError if the controller has not allocated any yet."""
        producer_id = self._next()
        if producer_id is None:
            raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        return producer_id

    def prefetch(self) -> None:
        """Request another block if the remaining ids are running low."""
        if not self._is_requesting and sum(map(len, self._blocks)) < _PREFETCH_BELOW:
            self._is_requesting = True
            self._tasks.start(self._request())

    def _next(self) -> int | None:
        self.prefetch()
        if not self._blocks:
            return None
        block = self._blocks.popleft()
        if len(block) > 1:
            self._blocks.appendleft(block[1:])
        return block[0]

    async def _request(self) -> None:
        request = AllocateProducerIdsRequest(broker_id=self._broker_id, broker_epoch=self._broker_epoch())
        try:
            response = await self._channel.request(request, _TIMEOUT_S)
        except ControllerUnreachable:
            response = None

        self._is_requesting = False
        if response is not None and not response.error_code:
            start = response.producer_id_start
            self._blocks.append(range(start, start + response.producer_id_len))

        waiting = self._waiting
        self._waiting = deque()
        for deferred in waiting:
            deferred.settle(self._next() if self._blocks else None)
