"""The simulated network: listening sockets, connections, and routes between hosts.

A route goes from one host to another, and can be cut independently of the opposite direction. Data that is
sent over a cut route arrives once the route is restored, provided that the connection still exists. If a host
loses power, its peers don't notice until the host comes back and resets their connections.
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
"""A (sending host, receiving host) pair."""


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
    """Manages all of a simulation's listening sockets and connections."""

    def __init__(self, loop: SimLoop, random: Random, trace: Trace) -> None:
        self.loop = loop
        self.random = random
        self.trace = trace
        self.mean_latency_s = 0.001
        self.slow_routes: dict[Route, float] = {}
        """The mean latency of any routes that don't use the default."""
        self.split_share = 0.1
        """The probability that a piece of received data is split in two."""
        self.on_write: Callable[[SimPipe, bytes], None] = lambda pipe, data: None
        """A hook that is called for every write to a connection."""
        self._listening: dict[tuple[str, int], tuple[Callable[[], Any], Context]] = {}
        self._pipes: dict[SimPipe, None] = {}
        self.refused_ports: set[int] = set()
        """Ports that refuse connections even if a server is listening."""
        self._cuts: Counter[Route] = Counter()
        """The number of active faults that are cutting each route."""
        self._without_power: set[str] = set()
        self._connections = 0
        self.names = NameServer(loop, lambda host: any(address[0] == host for address in self._listening))
        loop.network = self

    def accepted(self, host: str) -> int:
        """Return the number of open connections to servers on `host`."""
        return sum(1 for pipe in self._pipes if pipe.is_accepted and pipe.host == host)

    def connections(self, from_host: str, to_host: str) -> int:
        """Return the number of open connections from `from_host` to servers on `to_host`."""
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
        """Accept the connection if the server is still listening, or else reset it."""
        listening = self._listening.get(address)
        if pipe.closing or listening is None:
            pipe.reset()
            return

        pipe.protocol = listening[0]()
        pipe.protocol.connection_made(pipe)

    async def _wait_until_reachable(self, host: str) -> None:
        """Wait until both directions are open, retrying with backoff like TCP. This never times out."""
        pause_s = 1.0
        await asyncio.sleep(self.latency((current_host(), host)))
        while self.is_cut(current_host(), host) or self.is_cut(host, current_host()):
            await asyncio.sleep(pause_s)
            pause_s *= 2

    def forget(self, pipe: SimPipe) -> None:
        self._pipes.pop(pipe, None)

    def break_all(self, host: str) -> None:
        """Reset `host`'s connections and close its listening sockets, as if its process had exited."""
        for pipe in self._pipes_of(host):
            pipe.reset()
        self._listening = {
            address: listener for address, listener in self._listening.items() if address[0] != host
        }

    # --- routes and hosts -------------------------------------------------------------------------

    def is_cut(self, from_host: str, to_host: str) -> bool:
        return (
            (from_host, to_host) in self._cuts
            or from_host in self._without_power
            or to_host in self._without_power
        )

    def cut(self, routes: Iterable[Route]) -> None:
        """Stop delivering data on these routes until `restore` is called."""
        self._cuts.update(routes)

    def restore(self, routes: Iterable[Route]) -> None:
        """Undo one `cut` of these routes, and deliver any data that the cut delayed."""
        self._cuts -= Counter(routes)
        for pipe in list(self._pipes):
            pipe.resume_receiving()

    def break_some(self, host: str, share: float) -> None:
        """Break each of `host`'s connections with probability `share`."""
        for pipe in self._pipes_of(host):
            if self.random.random() < share:
                pipe.reset()

    def power_off(self, host: str) -> None:
        """Simulate a power loss by dropping all of `host`'s connections without notifying the peers."""
        self._without_power.add(host)
        for pipe in self._pipes_of(host):
            pipe.drop()
        self._listening = {
            address: listener for address, listener in self._listening.items() if address[0] != host
        }

    def power_on(self, host: str) -> None:
        """Restore power, and reset any connections that peers still hold from before the power loss."""
        if host in self._without_power:
            self._without_power.remove(host)
            for pipe in list(self._pipes):
                if pipe.peer is not None and pipe.peer.host == host:
                    pipe.reset()

    def _pipes_of(self, host: str) -> list[SimPipe]:
        return [pipe for pipe in self._pipes if pipe.host == host]
