"""Simulated connections, each made of two pipes that act as asyncio transports.

As with TCP, data arrives exactly once and in order, but it may be delayed and split into pieces of any size.
A connection can break at any time, losing the data in flight.
"""

import asyncio
from collections import deque
from contextvars import Context
from typing import TYPE_CHECKING, Any

from ottla.sim.loop import current_host

if TYPE_CHECKING:
    from ottla.sim.network import SimNetwork

_HIGH_WATER = 64 * 1024


class SimPipe(asyncio.Transport):
    """One end of a connection."""

    def __init__(self, network: "SimNetwork", protocol: Any, name: tuple[str, int], context: Context) -> None:
        super().__init__()
        self._network = network
        self.protocol = protocol
        self._name = name
        self.context = context
        self.host = context.run(current_host)
        self.peer: SimPipe | None = None
        self._arrives_at = 0.0
        self._bytes_in_flight = 0
        self._writing_paused = False
        self._reading_paused = False
        self._unread: deque[bytes] = deque()
        self.in_flight: deque[tuple[float, bytes | None]] = deque()
        self.closing = False
        self.lost = False

    @property
    def is_accepted(self) -> bool:
        """Whether this is the server's end of the connection."""
        return self._name[0] == "server"

    # --- methods of asyncio.Transport -----------------------------------------------------------

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self.closing or not data:
            return

        copy = bytes(data)
        self._network.trace.record_bytes(f"{self._name}>", copy)
        self._network.on_write(self, copy)

        self._bytes_in_flight += len(copy)
        if self._bytes_in_flight > _HIGH_WATER and not self._writing_paused:
            self._writing_paused = True
            self.protocol.pause_writing()
        self._schedule(copy)

    def writelines(self, parts: Any) -> None:
        self.write(b"".join(parts))

    def is_closing(self) -> bool:
        return self.closing

    def close(self) -> None:
        if self.closing:
            return
        self.closing = True
        self._schedule(None)
        self._network.loop.call_soon(self.finish, None, context=self.context)

    def abort(self) -> None:
        self.reset()

    def pause_reading(self) -> None:
        self._reading_paused = True

    def resume_reading(self) -> None:
        self._reading_paused = False
        if self._unread:
            self._network.loop.call_soon(self._deliver_unread, context=self.context)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        return ("127.0.0.1", self._name[1]) if name == "peername" else default

    def can_write_eof(self) -> bool:
        return False

    def get_write_buffer_size(self) -> int:
        return self._bytes_in_flight

    # --- delivery -------------------------------------------------------------------------------

    def receive(self, data: bytes) -> None:
        """Pass data to the protocol, or buffer it while reading is paused."""
        if self.lost:
            return
        if self._reading_paused or self._unread:
            self._unread.append(data)
        else:
            self._pass_to_protocol(data)

    def _deliver_unread(self) -> None:
        while self._unread and not self._reading_paused and not self.lost:
            self._pass_to_protocol(self._unread.popleft())

    def _pass_to_protocol(self, data: bytes) -> None:
        if isinstance(self.protocol, asyncio.BufferedProtocol):
            self._fill(data)
        else:
            self.protocol.data_received(data)

    def reset(self) -> None:
        """Reset the connection, discarding any data in flight.

        An end that is unreachable doesn't notice the reset until the route is restored.
        """
        for end in (self, self.peer):
            if end is None:
                continue
            end.in_flight.clear()
            if not end.lost and not self._network.is_cut(self.host, end.host):
                end.closing = True
                error = ConnectionResetError("reset by the simulated network")
                self._network.loop.call_soon(end.finish, error, context=end.context)

    def _fill(self, data: bytes) -> None:
        position = 0
        while position < len(data) and not self.lost:
            if self._reading_paused:
                self._unread.appendleft(data[position:])
                return

            target = self.protocol.get_buffer(-1)
            size = min(len(target), len(data) - position)
            if size > 1 and self._network.random.random() < self._network.split_share:
                size = 1 + self._network.random.randrange(size)

            target[:size] = data[position : position + size]
            position += size
            self.protocol.buffer_updated(size)

    def _schedule(self, data: bytes | None) -> None:
        """Schedule the arrival of `data`. None stands for the end of the stream."""
        self._arrives_at = max(self._arrives_at, self._network.loop.time() + self._latency())
        self.in_flight.append((self._arrives_at, data))
        self._network.loop.call_at(
            self._arrives_at, self.arrive, self._arrives_at, context=self._peer_context
        )

    def _latency(self) -> float:
        return self._network.latency((self.host, self.host if self.peer is None else self.peer.host))

    @property
    def _peer_context(self) -> Context:
        """The receiving host's context."""
        return self.context if self.peer is None else self.peer.context

    def arrive(self, at: float) -> None:
        """Deliver all data that was scheduled up to `at`, in order.

        Timers may fire in any order, and up to one clock tick early, so we can't use the current time to
        decide which data has arrived.
        """
        if self.peer is not None and self._network.is_cut(self.host, self.peer.host):
            return

        pieces: list[bytes] = []
        while self.in_flight and self.in_flight[0][0] <= at:
            data = self.in_flight.popleft()[1]
            if data is not None:
                pieces.append(data)
                continue
            self._deliver(b"".join(pieces))
            self._close_peer()
            return
        self._deliver(b"".join(pieces))

    def _deliver(self, data: bytes) -> None:
        if not data:
            return

        self._bytes_in_flight -= len(data)
        if self._writing_paused and self._bytes_in_flight < _HIGH_WATER // 4 and not self.lost:
            self._writing_paused = False
            self._network.loop.call_soon(self._resume_writing, context=self.context)
        if self.peer is not None:
            self.peer.receive(data)

    def _resume_writing(self) -> None:
        if not self.lost:
            self.protocol.resume_writing()

    def _close_peer(self) -> None:
        if self.peer is not None and not self.peer.closing:
            self.peer.closing = True
            self.peer.finish(None)

    def resume_receiving(self) -> None:
        """Resume receiving after the route from the peer has been restored."""
        if self.peer is None or self._network.is_cut(self.peer.host, self.host):
            return
        if self.peer.in_flight:
            self.peer.reschedule()
        elif self.peer.lost:
            self.reset()

    def reschedule(self) -> None:
        """Reschedule the delivery of any data that was held up in flight."""
        if self.in_flight:
            at = self._network.loop.time() + self._latency()
            self._network.loop.call_at(at, self.arrive, at, context=self._peer_context)

    def drop(self) -> None:
        """Close this end without notifying the peer, because its host has lost power."""
        self.closing = self.lost = True
        self._network.forget(self)

    def finish(self, error: Exception | None) -> None:
        if not self.lost:
            self.lost = True
            self._network.forget(self)
            if self.protocol is not None:  # it is None if the connection was never accepted
                self.protocol.connection_lost(error)
