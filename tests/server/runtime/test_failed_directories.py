"""Tests that a broker stops if it can't report a failed log directory to the controller in time."""

import asyncio

from ottla.net.dialer import Dialer
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle
from ottla.server.runtime.peers.controller_channel import ControllerChannel
from ottla.server.runtime.peers.failed_directories import FailedDirectories
from tests.server.runtime.test_controller_channel import fail
from tests.support.fixed_jitter import FixedJitter

DIRECTORY = Uuid(b"d" * 16)


def halts(told: set[Uuid]) -> list[str]:
    """Return why a broker with a failed directory stops, if the controller knows these directories."""
    halted: list[str] = []

    async def story() -> None:
        clock = Clock()
        deadlines = Deadlines(clock)
        lifecycle = BrokerLifecycle(
            broker_id=1,
            channel=ControllerChannel(
                "test", "CONTROLLER", lambda _: None, Dialer({}), Tasks(fail), FixedJitter()
            ),
            registration=BrokerRegistrationRequest,
            metadata_offset=lambda: -1,
            clock=clock,
            heartbeat_interval_ms=2_000,
            session_timeout_ms=9_000,
            registration_timeout_ms=50,
            reported_offline=told,
        )
        FailedDirectories(lifecycle, deadlines, 5, halted.append).report(DIRECTORY)
        over = asyncio.Event()
        deadlines.after(6, over.set)
        await over.wait()

    asyncio.run(story())
    return halted


def test_a_broker_stops_if_it_cannot_report_a_failed_directory_in_time() -> None:
    assert halts(told=set()) == [
        "Shutting down because couldn't communicate offline log dir ZGRkZGRkZGRkZGRkZGRkZA with controllers"
    ]


def test_a_broker_keeps_running_once_it_has_reported_the_failed_directory() -> None:
    assert halts(told={DIRECTORY}) == []
