"""Tests that a client's connections are read one at a time once it exceeds its limit on incomplete
requests."""

import asyncio
from collections.abc import Awaitable, Callable

from ottla.protocol.authorization import ANONYMOUS, Session
from ottla.server.network.request_memory import RequestMemory
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.sim.world import SimWorld

MIB = 1024 * 1024
CLIENT = Session(ANONYMOUS, "10.0.0.1")


class Transport(asyncio.Transport):
    """Notes whether it is paused or aborted."""

    is_paused = is_aborted = False

    def pause_reading(self) -> None:
        self.is_paused = True

    def resume_reading(self) -> None:
        self.is_paused = False

    def abort(self) -> None:
        self.is_aborted = True

    def is_closing(self) -> bool:
        return self.is_aborted


def with_four_requests(story: Callable[[RequestMemory, list[Transport]], Awaitable[None]]) -> None:
    """Run `story` after one client has sent 30 MB on each of four connections."""
    world, transports = SimWorld(1), [Transport() for _ in range(4)]
    memory = RequestMemory(Deadlines(Clock(world.loop.time)))

    async def live() -> None:
        for transport in transports * 2:
            memory.hold(CLIENT, transport, 30 * MIB)
        await story(memory, transports)

    world.run(live())


def test_only_the_oldest_request_is_read_until_there_is_room_for_all() -> None:
    async def story(memory: RequestMemory, transports: list[Transport]) -> None:
        assert [each.is_paused for each in transports] == [False, True, True, True]
        memory.release(CLIENT, transports[0])
        assert [each.is_paused for each in transports] == [False, False, True, True]
        memory.release(CLIENT, transports[1])
        await asyncio.sleep(60)
        assert not any(each.is_paused or each.is_aborted for each in transports)

    with_four_requests(story)


def test_other_clients_are_not_blocked() -> None:
    async def story(memory: RequestMemory, transports: list[Transport]) -> None:
        other = Transport()
        memory.hold(Session(ANONYMOUS, "10.0.0.2"), other, MIB)
        assert not other.is_paused

    with_four_requests(story)


def test_the_oldest_request_is_aborted_only_when_it_stalls() -> None:
    async def story(memory: RequestMemory, transports: list[Transport]) -> None:
        for more in range(1, 10):
            memory.hold(CLIENT, transports[0], 30 * MIB + more)
            await asyncio.sleep(4)
        assert not transports[0].is_aborted
        await asyncio.sleep(10)
        assert [each.is_aborted for each in transports] == [True, False, False, False]

    with_four_requests(story)


def test_no_request_is_read_or_aborted_while_complete_requests_fill_the_memory() -> None:
    async def story(memory: RequestMemory, transports: list[Transport]) -> None:
        memory.release(CLIENT, transports[0])
        memory.hold_started(CLIENT, transports[0], 30 * MIB)
        memory.hold(CLIENT, transports[1], 31 * MIB)
        await asyncio.sleep(60)
        assert all(each.is_paused and not each.is_aborted for each in transports[1:])
        memory.release_started(CLIENT, transports[0])
        assert [each.is_paused for each in transports[1:]] == [False, True, True]

    with_four_requests(story)
