"""The simulated network: listening sockets, connections, and routes between hosts.

A route leads from one host to another and can be cut in only this direction. Data that is sent meanwhile
arrives when the route is restored, if the connection still exists. If a host loses power, its peers notice
only when it is back and resets their connections.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable
from contextvars import Context, copy_context
from random import Random
from typing import Any

from ottla.sim.loop import SimLoop, current_host
from ottla.sim.name_server import NameServer
from ottla.sim.pipe import SimPipe
from ottla.sim.trace import Trace

Route = tuple[str, str]
"""Sending and receiving host."""


class SimServer(asyncio.AbstractServer):
    """A listening socket."""

    def __init__(self, network: "SimNetwork", address: tuple[str, int]) -> None:
        self._network = network
        self._address = address

    def close(self) -> None:
        self._network.unlisten(self._address)

    async def wait_closed(self) -> None:
        return

    async def start_serving(self) -> None:
        return

    async def serve_forever(self) -> None:
        await asyncio.Event().wait()

    def is_serving(self) -> bool:
        return True

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return self._network.loop


class SimNetwork:
    """All listening sockets and connections of a simulation."""

    def __init__(self, loop: SimLoop, random: Random, trace: Trace) -> None:
        self.loop = loop
        self.random = random
        self.trace = trace
        self.mean_latency_s = 0.001
        self.slow_routes: dict[Route, float] = {}
        """The mean latency of each route that does not use the default latency."""
        self.split_share = 0.1
        """Probability that received data is split in two."""
        self.on_write: Callable[[SimPipe, bytes], None] = lambda pipe, data: None
        """Called with all data that is written to a connection."""
        self._listening: dict[tuple[str, int], tuple[Callable[[], Any], Context]] = {}
        self._pipes: dict[SimPipe, None] = {}
        self.refused_ports: set[int] = set()
        """Ports that refuse connections although a server listens."""
        self._cuts: Counter[Route] = Counter()
        """Number of faults that cut each route now."""
        self._without_power: set[str] = set()
        self._connections = 0
        self.names = NameServer(loop, lambda host: any(address[0] == host for address in self._listening))
        loop.network = self

    def accepted(self, host: str) -> int:
        """Return the number of open connections to servers of `host`."""
        return sum(1 for pipe in self._pipes if pipe.is_accepted and pipe.host == host)

    def connections(self, from_host: str, to_host: str) -> int:
        """Return the number of open connections from `from_host` to servers of `to_host`."""
        return sum(
            1
            for pipe in self._pipes
            if pipe.is_accepted and pipe.host == to_host and pipe.peer and pipe.peer.host == from_host
        )

    def latency(self, route: Route) -> float:
        return self.random.expovariate(1 / self.slow_routes.get(route, self.mean_latency_s))

    def listen(self, factory: Callable[[], Any], host: str, port: int) -> SimServer:
        address = (host, port)
        if address in self._listening:
            raise OSError(98, f"address in use: {address}")
        self._listening[address] = factory, copy_context()
        return SimServer(self, address)

    def unlisten(self, address: tuple[str, int]) -> None:
        self._listening.pop(address, None)

    async def connect(self, factory: Callable[[], Any], host: str, port: int) -> tuple[SimPipe, Any]:
        await self._wait_until_reachable(host)
        listening = self._listening.get((host, port))
        if listening is None or port in self.refused_ports:
            raise ConnectionRefusedError(111, f"no server listens on {host}:{port}")
        _, server_context = listening
        self._connections += 1
        ours = SimPipe(self, factory(), ("client", self._connections), copy_context())
        theirs = SimPipe(self, None, ("server", self._connections), server_context.copy())
        ours.peer = theirs
        theirs.peer = ours
        self._pipes[ours] = self._pipes[theirs] = None
        self.loop.call_soon(self._accept, theirs, (host, port), context=theirs.context)
        ours.protocol.connection_made(ours)
        return ours, ours.protocol

    def _accept(self, pipe: SimPipe, address: tuple[str, int]) -> None:
        """Accept the connection if the server still listens, otherwise reset it."""
        listening = self._listening.get(address)
        if pipe.closing or listening is None:
            pipe.reset()
            return
        pipe.protocol = listening[0]()
        pipe.protocol.connection_made(pipe)

    async def _wait_until_reachable(self, host: str) -> None:
        """Wait until both directions are open, retrying with backoff like TCP. Has no timeout of its own."""
        pause_s = 1.0
        await asyncio.sleep(self.latency((current_host(), host)))
        while self.is_cut(current_host(), host) or self.is_cut(host, current_host()):
            await asyncio.sleep(pause_s)
            pause_s *= 2

    def forget(self, pipe: SimPipe) -> None:
        self._pipes.pop(pipe, None)

    def break_all(self, host: str) -> None:
        """Reset all connections of `host` and close its listening sockets, as after a process ended."""
        for pipe in self._pipes_of(host):
            pipe.reset()
        self._listening = {address: at for address, at in self._listening.items() if address[0] != host}

    # --- routes and hosts -------------------------------------------------------------------------

    def is_cut(self, from_host: str, to_host: str) -> bool:
        return (
            (from_host, to_host) in self._cuts
            or from_host in self._without_power
            or to_host in self._without_power
        )

    def cut(self, routes: Iterable[Route]) -> None:
        """Deliver nothing on these routes until `restore`."""
        self._cuts.update(routes)

    def restore(self, routes: Iterable[Route]) -> None:
        """Undo one `cut` of these routes, and deliver what was delayed."""
        self._cuts -= Counter(routes)
        for pipe in list(self._pipes):
            pipe.resume_receiving()

    def break_some(self, host: str, share: float) -> None:
        """Break each connection of `host` with this probability."""
        for pipe in self._pipes_of(host):
            if self.random.random() < share:
                pipe.reset()

    def power_off(self, host: str) -> None:
        """Simulate a power loss: drop all connections of `host` without notifying the peers."""
        self._without_power.add(host)
        for pipe in self._pipes_of(host):
            pipe.drop()
        self._listening = {address: at for address, at in self._listening.items() if address[0] != host}

    def power_on(self, host: str) -> None:
        """Reset the connections that peers still have from before the power loss."""
        if host in self._without_power:
            self._without_power.remove(host)
            for pipe in list(self._pipes):
                if pipe.peer is not None and pipe.peer.host == host:
                    pipe.reset()

    def _pipes_of(self, host: str) -> list[SimPipe]:
        return [pipe for pipe in self._pipes if pipe.host == host]
