"""A simple client for the simulated node that reconnects when it is disconnected."""

import asyncio
from collections.abc import Sequence
from typing import Any

from ottla.net.channel import Channel, Disconnected
from ottla.protocol.wire.message import Message
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.single_node import HOST, PORT

_PAUSE_S = 0.05
_CONNECT_TIMEOUT_S = 20.0
_ANSWER_TIMEOUT_S = 30.0


class SimClient:
    """A client with one connection. A request on an open connection must get a response within 30 s."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._channel: Channel | None = None
        self.asked_s = 0.0
        """Virtual time at which the last request was sent, after connecting."""

    async def ask(self, request: Message, version: int | None = None) -> Any:
        """Send a request and return its response. Raises Disconnected: the request may have been handled."""
        return (await self.ask_all([request], version))[0]

    async def ask_all(self, requests: Sequence[Message], version: int | None = None) -> list[Any]:
        """Send several requests at once and return their responses in the same order."""
        channel = self._channel
        if channel is None or channel.closed:
            channel = self._channel = Channel(HOST, PORT, self._name)
            await channel.open(_CONNECT_TIMEOUT_S)
        self.asked_s = asyncio.get_running_loop().time()
        responses = [channel.send(request, version=version) for request in requests]
        try:
            async with asyncio.timeout(_ANSWER_TIMEOUT_S):
                results = await asyncio.gather(*responses, return_exceptions=True)
        except TimeoutError as error:
            raise Violation(
                Invariant.LIVENESS, f"{type(requests[0]).__name__} got no response on an open connection"
            ) from error
        for result in results:
            if isinstance(result, BaseException):
                _check_response(result)
                raise result
        return list(results)

    async def ask_until_answered(self, request: Message, version: int | None = None) -> Any:
        """Send an idempotent request until it gets a response."""
        while True:
            try:
                return await self.ask(request, version)
            except Disconnected:
                await asyncio.sleep(_PAUSE_S)

    def close(self) -> None:
        if self._channel is not None:
            self._channel.close()


def _check_response(error: BaseException) -> None:
    """Raise Violation if the client disconnected because of an invalid response."""
    if "sent an invalid response" in str(error):
        raise Violation(Invariant.DATA_INTEGRITY, str(error)) from error
