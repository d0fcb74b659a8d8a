"""Tests that unread responses first cause consumer fetches to shrink, and then cause the clients that aren't
reading to be disconnected."""

import asyncio
from typing import Any

from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.response_memory import ResponseMemory
from ottla.sim.world import SimWorld

MIB = 1024 * 1024


class Transport(asyncio.WriteTransport):
    """Notes whether it was aborted."""

    is_aborted = False

    def abort(self) -> None:
        self.is_aborted = True


def _memory(world: SimWorld) -> ResponseMemory:
    clock = Clock(world.loop.time)
    return ResponseMemory(clock, Deadlines(clock))


def test_fetches_shrink_while_responses_are_unread_but_never_to_zero() -> None:
    world, first, second = SimWorld(1), Transport(), Transport()
    memory, sizes = _memory(world), list[Any]()
    for transport in (first, second):
        memory.hold(transport, 90 * MIB)
        sizes.append(memory.fetch_bytes_max // MIB)
    memory.release(first)
    world.close()
    assert [*sizes, memory.fetch_bytes_max // MIB] == [38, 1, 38]


def test_only_the_oldest_clients_are_disconnected_and_only_after_five_seconds() -> None:
    world, transports = SimWorld(1), [Transport() for _ in range(5)]
    memory = _memory(world)

    async def live() -> None:
        for transport in transports:
            memory.hold(transport, 50 * MIB)
        await asyncio.sleep(4)
        assert not any(transport.is_aborted for transport in transports)
        await asyncio.sleep(60)

    world.run(live())
    assert [transport.is_aborted for transport in transports] == [True, True, False, False, False]
