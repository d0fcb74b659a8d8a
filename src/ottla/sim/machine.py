"""A simulated machine that runs a node, and can kill it, cut its power and restart it.

The node runs the real server code. Only its event loop, network, disk, clocks and random numbers are
simulated, and a scenario can choose its step sizes.
"""

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING

from ottla.host.ports import ObjectStore
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.node import Node
from ottla.server.node.roles.resources import Platform
from ottla.server.node.storage.formatter import FormatOptions, NodeToFormat, format_storage
from ottla.server.runtime.loop.clock import Clock
from ottla.sim.disk import SimDisk
from ottla.sim.loop import context_of, current_host
from ottla.sim.mount import Mount, ProcessKilled

if TYPE_CHECKING:
    from ottla.sim.world import SimWorld


class NodeHalted(Exception):
    """The node halted during startup."""


class SimMachine:
    """A machine with its own disk and clock, which runs at most one node at a time."""

    def __init__(self, world: "SimWorld", host: str, config: NodeConfig) -> None:
        self._world = world
        self.host = host
        self.config = config
        self.entropy = world.entropy
        self.disk = SimDisk(world.loop, world.random, world.trace)
        self.clock_error_s = 0.0
        """How far this machine's wall clock is from the true time."""
        self.clock = Clock(world.loop.time, self._wall_s)
        self.mount = Mount(self.disk)
        """The disk as seen by the current node process, or the most recent one."""
        self.object_store: ObjectStore | None = None
        self.step_sizes = DEFAULT_STEP_SIZES
        self.node: Node | None = None
        self.was_killed = False
        """Whether the last node was killed and a new one hasn't been started yet."""
        self._starting: asyncio.Task[None] | None = None
        self.halted: list[str] = []
        """The reasons that nodes gave for halting."""

    def _is_serving(self) -> bool:
        """Return whether the current code is running on a node that has started and isn't stopping."""
        node = self.node
        return node is not None and node.has_started and not node.is_stopping and current_host() == self.host

    def _wall_s(self) -> float:
        return self._world.wall_s() + self.clock_error_s

    @property
    def running(self) -> Node:
        """The node, which must be running."""
        assert self.node is not None, "the node is down"
        return self.node

    def format(self, cluster_id: str, *, standalone: bool, release: str | None = None) -> None:
        """Format the log directories, as `kafka-storage format` does."""
        config = self.config
        for directory in config.log_dirs:
            self.disk.make_dir(directory)
        is_controller = "controller" in config.roles
        listener = config.controller_listener if is_controller else None

        format_storage(
            NodeToFormat(
                config.node_id,
                config.roles,
                config.log_dirs,
                config.metadata_log_dir,
                config.controller_listener_name,
                None if listener is None else (listener.host, listener.port),
                has_static_voters=bool(config.voters),
            ),
            FormatOptions(
                cluster_id=cluster_id,
                standalone=standalone,
                no_initial_controllers=is_controller and not (standalone or config.voters),
                release_version=release,
            ),
            Mount(self.disk),
            self.entropy,
            self.clock.now().wall_ms,
            lambda line: None,
        )

        self.disk.sync_dir("/")
        for directory in config.log_dirs:
            self.disk.sync_dir(directory)

    async def start(self) -> Node:
        """Start a node. Raises NodeHalted if it halts during startup."""
        assert self.node is None, "one node at a time"

        self.was_killed = False
        self._world.network.power_on(self.host)
        self.mount = Mount(
            self.disk, self._is_serving, self._world.blocking_calls.append, lambda: self.clock.now().wall_ms
        )
        platform = Platform(
            self.mount,
            self.entropy,
            self.clock,
            self._halt,
            object_store=self.object_store,
            step_sizes=self.step_sizes,
        )
        node = Node(self.config, platform)
        self.node = node

        self._starting = self._world.loop.create_task(node.start(), context=context_of(self.host))
        await asyncio.wait([self._starting])
        if self._starting.cancelled():
            raise NodeHalted(self.halted[-1] if self.halted else "killed while it started")
        self._starting.result()
        return node

    async def stop(self) -> None:
        """Stop the node with a controlled shutdown."""
        node = self.running
        with suppress(ProcessKilled):  # it was killed or halted during the shutdown
            await self._world.loop.on(self.host, node.stop())
        if self.node is node:
            self.node = None
            self.disk.finish()
            self._world.network.break_all(self.host)

    def kill(self) -> None:
        """Kill the process, like `kill -9`. Everything that it wrote stays on the disk."""
        self._world.network.break_all(self.host)
        self._end_process()
        self.disk.kill()

    def cut_power(self) -> None:
        """Simulate a power loss: unsynced writes are randomly kept, torn or lost."""
        self._world.network.power_off(self.host)
        self._end_process()
        self.disk.cut_power()

    def _end_process(self) -> None:
        node = self.node
        self.node = None
        self.was_killed = True
        self._world.loop.thaw(self.host)
        if self._starting is not None:
            self._starting.cancel()
        if node is not None:
            node.kill()

    def _halt(self, reason: str) -> None:
        """Called by a node that can't continue, at the point where a real process would exit."""
        self.halted.append(reason)
        self.kill()
