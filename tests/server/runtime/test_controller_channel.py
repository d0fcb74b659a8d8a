"""The connection of a broker to the controller, and the registration, time out."""

import asyncio
import socket
import time

import pytest

from ottla.net.connection_security import PLAINTEXT
from ottla.net.dialer import Dialer
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle, RegistrationFailed
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable
from tests.support.fixed_jitter import FixedJitter

DIALER = Dialer({"CONTROLLER": PLAINTEXT})


def fail(error: BaseException) -> None:
    raise error


def test_without_a_response_the_controller_is_unreachable() -> None:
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


def test_without_an_active_controller_it_is_unreachable() -> None:
    async def story() -> None:
        channel = ControllerChannel("test", "CONTROLLER", lambda _: None, DIALER, Tasks(fail), FixedJitter())
        with pytest.raises(ControllerUnreachable):
            await channel.request(MetadataRequest(), 0.01)

    asyncio.run(story())


def test_a_broker_stops_if_no_controller_registers_it_in_time() -> None:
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
