"""The simulated world, which ties together an event loop, a network, machines and a random seed."""

import asyncio
from collections.abc import Coroutine
from random import Random
from typing import Any

from ottla.client.runtime.ports import PORTS, Ports
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.sim.entropy import SimEntropy
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.loop import SimLoop, host_of
from ottla.sim.machine import SimMachine
from ottla.sim.mount import ProcessKilled
from ottla.sim.network import SimNetwork
from ottla.sim.trace import Trace

_EPOCH_S = 1_700_000_000.0


class SimWorld:
    """A deterministic simulation, in which the same seed always produces the same history."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.random = Random(seed)
        self.trace = Trace()
        self.loop = SimLoop()
        self.network = SimNetwork(self.loop, self.random, self.trace)
        self.entropy = SimEntropy(self.random)
        self.machines: dict[str, SimMachine] = {}
        """The machines, keyed by host name."""
        self.skipped_s = 0.0
        """Wall-clock time that has passed without being simulated. Increase it to let days pass at once."""
        self.uncaught_errors: list[str] = []
        """Uncaught exceptions. Each of these indicates a bug."""
        self.blocking_calls: list[str] = []
        """Blocking disk calls that nodes made on their event loops while serving requests."""
        self.loop.set_exception_handler(self._uncaught)

    def add(self, host: str, config: NodeConfig) -> SimMachine:
        """Add a machine for a node with this configuration."""
        machine = self.machines[host] = SimMachine(self, host, config)
        return machine

    def wall_s(self) -> float:
        """Return the true wall-clock time, in seconds since 1970."""
        return _EPOCH_S + self.skipped_s + self.loop.time()

    def run(self, work: Coroutine[Any, Any, None]) -> str:
        """Run `work` to completion in virtual time, and return the hash of all events.

        Raises Violation if a callback raised an exception, or if a task's exception was never retrieved.
        """
        try:
            self.run_until_complete(work)
            digest = self.trace.digest()
        finally:
            self.close()

        if self.uncaught_errors:
            raise Violation(Invariant.NO_UNEXPECTED_ERRORS, f"uncaught exception: {self.uncaught_errors[0]}")
        return digest

    def run_until_complete(self, work: Coroutine[Any, Any, None]) -> None:
        """Run `work` to completion. All other tasks are then suspended until the next call."""
        token = PORTS.set(Ports(self.entropy, self.wall_s))
        try:
            self.loop.run_until_complete(work)
        finally:
            PORTS.reset(token)

        if self.blocking_calls:
            raise Violation(Invariant.NON_BLOCKING, self.blocking_calls[0])

    def close(self) -> None:
        """End the simulation. This does nothing if it has already ended."""
        if not self.loop.is_closed():
            self._drop_tasks()
            self.loop.report_unretrieved_exceptions()
            self.loop.close()

    def _uncaught(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Record an uncaught exception, unless the callback belongs to a killed node."""
        error = context.get("exception")
        handle = context.get("handle")
        machine = None if handle is None else self.machines.get(host_of(handle))
        if not isinstance(error, ProcessKilled) and (machine is None or not machine.was_killed):
            self.uncaught_errors.append(f"{context['message']}: {error!r}")

    def _drop_tasks(self) -> None:
        """Cancel all tasks, including those on frozen hosts."""
        self.loop.thaw_all()
        while tasks := asyncio.all_tasks(self.loop):
            for task in tasks:
                task.cancel()
            self.loop.run_until_complete(asyncio.wait(tasks))
