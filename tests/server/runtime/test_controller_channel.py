"""Tests for timeouts in a broker's controller connection and registration."""

import asyncio
import socket
import time
from typing import cast

import pytest

from ottla.net.connection_security import PLAINTEXT
from ottla.net.dialer import Dialer
from ottla.protocol.authorization import ANONYMOUS, Session
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.api_versions_response import ApiVersion, ApiVersionsResponse
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.protocol.wire.messages.envelope_request import EnvelopeRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle, RegistrationFailed
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable
from tests.net.test_dialer import SmallestNode
from tests.support.fixed_jitter import FixedJitter
from tests.support.waiting import wait_until_async

DIALER = Dialer({"CONTROLLER": PLAINTEXT})


def fail(error: BaseException) -> None:
    raise error


def test_a_silent_controller_is_reported_as_unreachable() -> None:
    async def story(silent: socket.socket) -> None:
        channel = ControllerChannel(
            "test", "CONTROLLER", lambda _: silent.getsockname(), DIALER, Tasks(fail), FixedJitter()
        )
        begun = time.monotonic()
        with pytest.raises(ControllerUnreachable, match=r"no active controller within 0\.1 s"):
            await channel.request(MetadataRequest(), 0.1)
        assert time.monotonic() - begun >= 0.1
        channel.close()

    with socket.create_server(("127.0.0.1", 0)) as silent:
        asyncio.run(story(silent))


@pytest.mark.integration
def test_a_queued_request_that_times_out_also_closes_a_silent_connection() -> None:
    class SilentNode(SmallestNode):
        def data_received(self, data: bytes) -> None:
            if data[4:6] == ApiVersionsRequest.KEY.to_bytes(2, "big"):
                response = bytearray(data[8:12])
                envelope = ApiVersion(api_key=EnvelopeRequest.KEY, min_version=0, max_version=0)
                ApiVersionsResponse(api_keys=[envelope]).write(response, 4)
                cast("asyncio.Transport", self.transport).write(len(response).to_bytes(4, "big") + response)

        def connection_lost(self, exc: Exception | None) -> None:
            closed.append(self)

    async def story() -> None:
        async with await asyncio.get_running_loop().create_server(SilentNode, "127.0.0.1") as node:
            address, session = node.sockets[0].getsockname(), Session(ANONYMOUS, "127.0.0.1")
            channel = ControllerChannel(
                "test", "CONTROLLER", lambda _: address, DIALER, Tasks(fail), FixedJitter()
            )
            for timeout_s in (0.5, 1):
                channel.forward(b"request", session, timeout_s, lambda _: None)
            await wait_until_async(lambda: len(closed), equals=2, timeout_s=10)

    closed: list[SilentNode] = []
    asyncio.run(story())


def test_a_request_fails_as_unreachable_without_an_active_controller() -> None:
    async def story() -> None:
        channel = ControllerChannel("test", "CONTROLLER", lambda _: None, DIALER, Tasks(fail), FixedJitter())
        with pytest.raises(ControllerUnreachable):
            await channel.request(MetadataRequest(), 0.01)

    asyncio.run(story())


def test_a_broker_stops_if_registration_times_out() -> None:
    async def story() -> None:
        lifecycle = BrokerLifecycle(
            broker_id=1,
            channel=ControllerChannel(
                "test", "CONTROLLER", lambda _: None, DIALER, Tasks(fail), FixedJitter()
            ),
            registration=BrokerRegistrationRequest,
            metadata_offset=lambda: -1,
            clock=Clock(),
            heartbeat_interval_ms=2_000,
            session_timeout_ms=9_000,
            registration_timeout_ms=50,
        )
        with pytest.raises(RegistrationFailed, match="with the controller quorum: no active"):
            await lifecycle.register()

    asyncio.run(story())
