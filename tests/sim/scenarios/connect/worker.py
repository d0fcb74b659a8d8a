"""A simulated Connect worker, and its faults."""

import asyncio
from collections.abc import Coroutine, Mapping
from itertools import product
from typing import Any

from ottla.client.runtime.ports import PORTS, Ports
from ottla.connect.api.errors import ConnectError
from ottla.connect.config.plugins import Plugins
from ottla.connect.config.worker_config import DistributedConfig
from ottla.connect.herder.herder import Herder
from ottla.connect.hosts.host import InlineHost
from ottla.protocol.errors import KafkaError
from ottla.sim.loop import context_of
from ottla.sim.streams.process import ProcessFault
from ottla.sim.world import SimWorld
from tests.sim.scenarios.connect.connectors import SYSTEMS, Copies, Rows, Systems

FAULTS = (
    ProcessFault.RESTART,
    ProcessFault.KILL,
    ProcessFault.REPLACE,
    ProcessFault.FREEZE,
    ProcessFault.ISOLATE,
)


class SimWorker:
    """Runs the real `Herder` with its tasks. It has no REST interface and no child processes."""

    def __init__(self, world: SimWorld, name: str, properties: Mapping[str, str], systems: Systems) -> None:
        self._world = world
        self._name = name
        self._systems = systems
        self._config = DistributedConfig.from_properties(properties)
        self._config.plugins = Plugins(known=[Rows, Copies])
        self._runs: list[asyncio.Task[None]] = []
        """One task for each start.

        Killed tasks are kept, because garbage collection would run their cleanup.
        """
        self.herder: Herder | None = None
        """The worker's herder, or None unless the worker has started."""
        self.failure: asyncio.Future[Exception] = world.loop.create_future()
        self.start()

    def start(self) -> None:
        self._host = f"{self._name}.{len(self._runs) + 1}"
        self._context = context_of(self._host)
        self._context.run(PORTS.set, Ports(self._world.entropy, self._world.wall_s))
        self._context.run(SYSTEMS.set, self._systems)
        self._runs.append(self.run_there(self._run()))

    def run_there(self, work: Coroutine[Any, Any, None]) -> "asyncio.Task[None]":
        """Run `work` in the process of this worker."""
        return self._world.loop.create_task(work, context=self._context.copy())

    async def stop(self) -> None:
        self.herder = None
        self._runs[-1].cancel()
        await asyncio.wait([self._runs[-1]])

    async def inject(self, fault: ProcessFault, lasts_s: float) -> None:
        """Inject one of `FAULTS`, and return when the worker runs again."""
        loop = self._world.loop
        network = self._world.network
        nodes = self._world.machines
        if fault is ProcessFault.FREEZE:
            loop.freeze(self._host)
            await asyncio.sleep(lasts_s)
            loop.thaw(self._host)
        elif fault is ProcessFault.ISOLATE:
            routes = [*product([self._host], nodes), *product(nodes, [self._host])]
            network.cut(routes)
            await asyncio.sleep(lasts_s)
            network.restore(routes)
        else:
            await self._end(fault)
            await asyncio.sleep(lasts_s)
            self.start()

    async def _end(self, fault: ProcessFault) -> None:
        if fault is ProcessFault.RESTART:
            await self.stop()
        self.herder = None
        self._world.loop.freeze(self._host)
        if fault is ProcessFault.KILL:
            self._world.network.break_all(self._host)
        self._world.network.power_off(self._host)

    async def _run(self) -> None:
        """Run the worker. Like a service manager, restart it if the brokers are unavailable at startup."""
        while not self.failure.done():
            herder = Herder(self._config, InlineHost(self._config))
            try:
                async with herder.running(f"http://{self._name}:8083"):
                    self.herder = herder
                    self.failure.set_result(await asyncio.shield(herder.failure))
            except (KafkaError, ConnectError):
                await asyncio.sleep(1)
            except Exception as error:  # noqa: BLE001  # the scenario reports it
                if not self.failure.done():  # the end of a world cancels the tasks of all old workers at once
                    self.failure.set_result(error)
