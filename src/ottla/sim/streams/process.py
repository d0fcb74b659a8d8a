"""A simulated application process, and the faults that it can suffer."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextvars import Context
from dataclasses import replace
from enum import Enum
from itertools import product
from typing import Any, Final

from ottla.client.runtime.ports import PORTS, Ports
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.sim.loop import context_of
from ottla.sim.streams.state_directory import SimStateDirectory
from ottla.sim.world import SimWorld
from ottla.streams.runtime.runner import Runner, Work
from ottla.streams.runtime.state_directory import StateDirectory
from ottla.streams.settings import StreamsSettings
from ottla.streams.topology.graph import Topology

SESSION_S: Final = 2.0
"""The session timeout. If a process sends no heartbeats for this long, its tasks are reassigned."""
BROKER_SETTINGS: Final = {
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.min.session.timeout.ms": "1000",
    "group.streams.session.timeout.ms": str(int(SESSION_S * 1000)),
    "group.streams.min.heartbeat.interval.ms": "300",
    "group.streams.heartbeat.interval.ms": "300",
    "group.streams.assignment.interval.ms": "0",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
}
"""Broker settings that let topics survive the loss of a broker, and make tasks move quickly after a fault."""


class ProcessFault(Enum):
    """A kind of process fault. Each value is the text that describes the fault in the log."""

    RESTART = "restart"
    """Stop the process, like SIGTERM, and start it again."""
    KILL = "kill"
    """Kill the process, like SIGKILL, and start it again with its state directory."""
    REPLACE = "replace the machine of"
    """Cut the power, and start the process again with an empty state directory."""
    FREEZE = "freeze"
    """Suspend the process, like SIGSTOP, and resume it later."""
    BLOCK = "block a step of"
    """Suspend the tasks, but let the heartbeats continue."""
    ISOLATE = "isolate"
    """Cut the network in both directions. Data in flight arrives when it is restored."""


class SimProcess:
    """Runs an application with the real `Runner`. Only the disk, the network and the clocks are simulated."""

    def __init__(
        self,
        world: SimWorld,
        name: str,
        topology: Topology,
        settings: StreamsSettings,
        wall_s: Callable[[], float],
        directory: SimStateDirectory | None = None,
    ) -> None:
        """Start the process. `wall_s` is its wall clock, in seconds since 1970."""
        self._world = world
        self.name = name
        self._topology = topology
        self._settings = replace(settings, group_instance_id=settings.group_instance_id and name)
        self._ports = Ports(world.entropy, wall_s)
        self.directory = directory or SimStateDirectory()
        self._runs: list[asyncio.Task[None]] = []
        """One task for each time that the process was started.

        We keep references to killed tasks, because garbage collecting them would run their cleanup code.
        """
        self.failure: asyncio.Future[Exception] = world.loop.create_future()
        """Resolves to the exception if the application fails."""
        self.is_paused = False
        self.start()

    async def inject(self, fault: ProcessFault, lasts_s: float) -> None:
        """Inject a fault, and return once the process is running again. Faults must not overlap."""
        match fault:
            case ProcessFault.FREEZE:
                await self._freeze([self._main_thread, self._heartbeat_thread], lasts_s)
            case ProcessFault.BLOCK:
                await self._freeze([self._main_thread], lasts_s)
            case ProcessFault.ISOLATE:
                await self._isolate(lasts_s)
            case _:
                await self.end(fault)
                await asyncio.sleep(lasts_s)
                self.start()

    def clone(self, name: str) -> "SimProcess":
        """Start another process with the same id and state, as if the running machine had been cloned."""
        directory = self.directory.clone()
        return SimProcess(self._world, name, self._topology, self._settings, self._ports.wall_s, directory)

    def routes_to(self, host: str) -> list[tuple[str, str]]:
        """Return the routes between this process's tasks and `host`. Heartbeats use separate routes."""
        return [(self._main_thread, host), (host, self._main_thread)]

    async def stop(self) -> None:
        """Finish the current transaction, and leave the group."""
        self.runner.stopped.set()
        await self._runs[-1]

    def start(self) -> None:
        """Start the process, which must not already be running."""
        # Each thread is simulated as a separate host, so that it can be frozen on its own.
        self._main_thread = f"{self.name}.{len(self._runs) + 1}"
        self._heartbeat_thread = f"{self._main_thread}.heartbeats"
        self._create_runner()
        self._runs.append(self._world.loop.create_task(self._run(), context=self._context(self._main_thread)))

    def _create_runner(self) -> None:
        create_state = None if self._settings.state_store == "memory" else self.directory.open
        directory = StateDirectory(None, self.directory.id)
        self.runner = Runner(self._topology, self._settings, directory, 1, create_state, self._run_heartbeats)
        self.runner.is_paused = lambda: self.is_paused

    async def _run(self) -> None:
        """Run the application.

        If no broker is reachable at startup, restart the application, as a service manager would.
        """
        while not self.runner.stopped.is_set() and not self.failure.done():
            try:
                await self.runner.run()
            except Exception as error:  # noqa: BLE001  # application code can raise anything
                has_no_broker = isinstance(error, ApiError) and error.code is ErrorCode.NETWORK_EXCEPTION
                has_started = self.runner.router is not None
                if (has_started or not has_no_broker) and not self.failure.done():
                    self.failure.set_result(error)
                elif not self.runner.stopped.is_set():
                    self._create_runner()

    async def _run_heartbeats(self, work: Work) -> None:
        await self._world.loop.create_task(work, context=self._context(self._heartbeat_thread))

    def _context(self, thread: str) -> Context:
        context = context_of(thread)
        context.run(PORTS.set, self._ports)
        return context

    async def end(self, fault: ProcessFault) -> None:
        """Stop the process with a RESTART, KILL or REPLACE fault, without starting it again."""
        if fault is ProcessFault.RESTART:
            await self.stop()

        for thread in (self._main_thread, self._heartbeat_thread):
            self._world.loop.freeze(thread)
            if fault is ProcessFault.KILL:
                self._world.network.break_all(thread)
            self._world.network.power_off(thread)

        self.directory.release()
        if fault is ProcessFault.REPLACE or self._settings.state_store == "memory":
            self.directory = self.directory.empty()

    async def _freeze(self, threads: list[str], lasts_s: float) -> None:
        for thread in threads:
            self._world.loop.freeze(thread)
        await asyncio.sleep(lasts_s)
        for thread in threads:
            self._world.loop.thaw(thread)

    async def _isolate(self, lasts_s: float) -> None:
        threads = (self._main_thread, self._heartbeat_thread)
        nodes = self._world.machines
        routes = [*product(threads, nodes), *product(nodes, threads)]
        self._world.network.cut(routes)
        await asyncio.sleep(lasts_s)
        self._world.network.restore(routes)


async def await_unless_failed(processes: Sequence[SimProcess], work: Awaitable[None]) -> None:
    """Await `work`. If any of the processes fails in the meantime, raise its error instead."""
    working = asyncio.ensure_future(work)
    awaited: list[asyncio.Future[Any]] = [working, *(process.failure for process in processes)]
    await asyncio.wait(awaited, return_when=asyncio.FIRST_COMPLETED)
    for process in processes:
        if process.failure.done():
            raise process.failure.result()
    working.result()
