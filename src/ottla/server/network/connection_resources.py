"""The processing time and memory that all of a node's connections share."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

from ottla.protocol.authorization import Session
from ottla.server.network.loop_batch import LoopBatch
from ottla.server.network.receive_buffers import ReceiveBuffers
from ottla.server.network.request_memory import RequestMemory
from ottla.server.network.turns import FairScheduler
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.response_memory import ResponseMemory


class ConnectionResources:
    """The schedulers and memory pools shared by a node's connections."""

    def __init__(
        self,
        clock: Clock,
        deadlines: Deadlines,
        response_memory: ResponseMemory,
        start_together: Callable[[Sequence[Any]], None],
    ) -> None:
        """`start_together` handles the requests gathered from several connections in one go."""
        self.batch = LoopBatch(clock, start_together)
        self.turns = FairScheduler(clock)
        self.buffers = ReceiveBuffers()
        self.request_memory = RequestMemory(deadlines)
        self.response_memory = response_memory

    def release(self, session: Session, transport: asyncio.Transport) -> None:
        """Release the memory charged for a closed connection's requests and responses."""
        self.request_memory.release(session, transport)
        self.request_memory.release_started(session, transport)
        self.response_memory.release(transport)
