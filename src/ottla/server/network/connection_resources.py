"""The time and the memory that all connections of a node share."""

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
    """The schedulers and memory pools that the connections of one node share."""

    def __init__(
        self,
        clock: Clock,
        deadlines: Deadlines,
        response_memory: ResponseMemory,
        start_together: Callable[[Sequence[Any]], None],
    ) -> None:
        """`start_together` handles the gathered requests of several connections."""
        self.batch = LoopBatch(clock, start_together)
        self.turns = FairScheduler(clock)
        self.buffers = ReceiveBuffers()
        self.request_memory = RequestMemory(deadlines)
        self.response_memory = response_memory

    def release(self, session: Session, transport: asyncio.Transport) -> None:
        """Forget the requests and responses of a connection that has ended."""
        self.request_memory.release(session, transport)
        self.request_memory.release_started(session, transport)
        self.response_memory.release(transport)
