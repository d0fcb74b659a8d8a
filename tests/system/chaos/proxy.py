"""TCP proxies that can block data to a node, without root privileges or kernel modules."""

import asyncio
import threading
from contextlib import suppress

_CHUNK = 65_536
_OPENING_S = 0.05


class Proxies:
    """Proxies with one port per node. A single thread with an event loop runs all of them."""

    def __init__(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._open: dict[int, asyncio.Event] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._servers: list[asyncio.Server] = []
        self._thread = threading.Thread(target=self._loop.run_forever, name="proxies", daemon=True)
        self._thread.start()

    def relay(self, port: int, to: int, delay_s: float = 0) -> None:
        """Forward connections from `port` to the node at `to`, delaying the data to the node."""
        asyncio.run_coroutine_threadsafe(self._listen(port, to, delay_s), self._loop).result()

    def block(self, to: int) -> None:
        """Hold back data to the node. Data from the node still passes."""
        self._loop.call_soon_threadsafe(self._open[to].clear)

    def unblock(self, to: int) -> None:
        self._loop.call_soon_threadsafe(self._open[to].set)

    def block_all(self) -> None:
        for to in self._open:
            self.block(to)

    def disconnect_all(self) -> None:
        """Close all connections, and drop the data that was held back. New connections pass."""
        asyncio.run_coroutine_threadsafe(self._disconnect_all(), self._loop).result()

    def close(self) -> None:
        asyncio.run_coroutine_threadsafe(self._close_all(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _disconnect_all(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        for gate in self._open.values():
            gate.set()

    async def _close_all(self) -> None:
        # asyncio leaks a socket if its server closes just after the accept, or if a connect is cancelled.
        for server in self._servers:
            self._loop.remove_reader(server.sockets[0])
        await asyncio.sleep(_OPENING_S)
        for server in self._servers:
            server.close()
        tasks = asyncio.all_tasks() - {asyncio.current_task()}  # includes connections that are being opened
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.sleep(0)  # let the closed transports finish

    async def _listen(self, port: int, to: int, delay_s: float) -> None:
        gate = self._open[to] = asyncio.Event()
        gate.set()

        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                node_reader, node_writer = await asyncio.open_connection("127.0.0.1", to)
            except OSError:
                writer.close()
                return
            unblocked = asyncio.Event()
            unblocked.set()
            for pump in (_pump(reader, node_writer, gate, delay_s), _pump(node_reader, writer, unblocked)):
                task = self._loop.create_task(pump)
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

        self._servers.append(await asyncio.start_server(accept, "127.0.0.1", port))


async def _pump(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, gate: asyncio.Event, delay_s: float = 0
) -> None:
    try:
        with suppress(OSError):
            while data := await reader.read(_CHUNK):
                if delay_s:
                    await asyncio.sleep(delay_s)
                await gate.wait()
                writer.write(data)
                await writer.drain()
    finally:
        writer.close()
