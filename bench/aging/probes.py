"""Light traffic that measures how an operation affects the cluster's clients."""

import re
import select
import socket
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from struct import pack

from tests.support.frames import produce_error, produce_frame
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.repeated import Repeated

from bench.aging.cluster import BILLS, PATIENCE_S, READINGS, YOUNG
from bench.harness.figures import LOOP_PAUSE, PEAK_MEMORY, TIME, WRITE_WAIT, Figures
from bench.harness.nodes import Nodes
from bench.loads.client import BlockingClient

_POLL_S = 0.005
_API_VERSIONS = pack(">ihhih", 10, 18, 0, 1, -1)
"""An ApiVersions v0 frame, which every node answers without waiting for anything."""
_RESET_PEAK_MEMORY = "5"


def observe(nodes: Nodes, operation: Callable[[], float | None]) -> Figures:
    """Run an operation under light traffic, and return its four measurements.

    If the operation runs in its own process, it returns that process's peak memory in MB. Otherwise, the
    highest peak among the nodes is reported.
    """
    for pid in nodes.pids():
        Path(f"/proc/{pid}/clear_refs").write_text(_RESET_PEAK_MEMORY)

    probes = [NodeProbe(node, node.port) for node in nodes.each]
    probes += [NodeProbe(node, node.controller_port) for node in nodes.controllers]
    writers = [_Writer(nodes.each, partition.topic) for partition in (YOUNG, READINGS, BILLS)]

    with ExitStack() as stack:
        clients: list[NodeProbe | _Writer] = [*probes, *writers]
        threads = []
        for client in clients:
            stack.enter_context(closing(client))
            client.step()
            threads.append(stack.enter_context(Repeated(client.step, client.interval_s)))

        began_s = time.monotonic()
        own_peak_mb = operation()
        took_s = time.monotonic() - began_s
        assert all(thread.is_running for thread in threads), "no client has failed"

    return {
        LOOP_PAUSE: max(probe.longest_pause_ms for probe in probes),
        WRITE_WAIT: max(writer.longest_wait_ms for writer in writers),
        PEAK_MEMORY: own_peak_mb or max(probe.peak_mb for probe in probes),
        TIME: took_s,
    }


def peak_memory_mb(pid: int) -> float:
    """Return a process's peak resident memory, or 0 if it is exiting."""
    match = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    return int(match[1]) * 1024 / 1e6 if match else 0.0


class NodeProbe:
    """Measures a node's peak memory and its longest event-loop pause, across restarts.

    A pause is measured as the CPU time that the loop's thread uses while a request awaits its response.
    Competing processes can therefore make a pause look shorter, but hardly longer. Sampling can miss 25 ms of
    a pause. If the loop blocks without using the CPU, only the writers' latency shows it.
    """

    interval_s = 0.02

    def __init__(self, node: OttlaNode, port: int) -> None:
        self._node, self._port = node, port
        self._socket: socket.socket | None = None
        self.longest_pause_ms = 0.0
        self.peak_mb = 0.0

    def step(self) -> None:
        if (process := self._node.process) is None:
            return

        try:
            self.peak_mb = max(self.peak_mb, peak_memory_mb(process.pid))
            self._ping(process.pid)
        except OSError:  # the node is starting or stopping
            self.close()

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def _ping(self, pid: int) -> None:
        # A starting node opens its port before it serves requests, so the first wait isn't a pause.
        is_serving = self._socket is not None
        connection = self._socket = self._socket or socket.create_connection(("127.0.0.1", self._port))
        connection.sendall(_API_VERSIONS)

        sent_ms = now_ms = _loop_cpu_ms(pid)
        while not select.select([connection], [], [], _POLL_S)[0]:
            if is_serving:
                self.longest_pause_ms = max(self.longest_pause_ms, now_ms - sent_ms)
            now_ms = _loop_cpu_ms(pid)

        size = int.from_bytes(connection.recv(4, socket.MSG_WAITALL))
        if not size:
            raise ConnectionError("the node closed the connection")
        connection.recv(size, socket.MSG_WAITALL)


def _loop_cpu_ms(pid: int) -> float:
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1e6


class _Writer:
    """A writer with `acks=all` that fails over by itself, so that client backoff isn't measured."""

    interval_s = 0.05

    def __init__(self, brokers: Sequence[OttlaNode], topic: str) -> None:
        self._ports = [broker.port for broker in brokers]
        self._topic = topic
        self._client: BlockingClient | None = None
        self.longest_wait_ms = 0.0

    def step(self) -> None:
        began_s = time.monotonic()
        while not self._write():
            assert time.monotonic() - began_s < PATIENCE_S, f"{self._topic} has a leader"
            self.close()
            self._ports.append(self._ports.pop(0))
            time.sleep(_POLL_S)
        self.longest_wait_ms = max(self.longest_wait_ms, (time.monotonic() - began_s) * 1e3)

    def close(self) -> None:
        if self._client is not None:
            self._client.close()
            self._client = None

    def _write(self) -> bool:
        with suppress(OSError):  # the broker is down
            self._client = self._client or BlockingClient(self._ports[0])
            return not produce_error(self._client.exchange(produce_frame(self._topic, 100, -1, key=b"live")))
        return False
