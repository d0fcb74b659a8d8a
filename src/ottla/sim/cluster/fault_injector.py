"""Injects planned faults into a cluster, and restarts any nodes that those faults stop."""

import asyncio
import errno
from collections import Counter
from collections.abc import Callable, Iterable

from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.checkers.recovery import check_recovery
from ottla.sim.cluster.bit_rot import BitRot
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.cluster.record_deletion import RecordDeletion
from ottla.sim.cluster.roles import Role, find_holder
from ottla.sim.cluster.timeline import InjectedFault
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import NodeHalted, SimMachine
from ottla.sim.network import Route
from ottla.sim.world import SimWorld

_STOPPING = (Kind.KILL, Kind.POWER, Kind.RESTART, Kind.DISK, Kind.WIPE)
_HARMLESS = (Kind.DELETE, Kind.EXPIRE)
"""Faults that neither stop a node nor corrupt a replica."""
_WRONG_S = 3_600.0
_BROKEN_S = 1.0
_ROOM_MAX_BYTES = 2_000


class FaultInjector:
    """Injects each planned fault in turn, skipping any whose target node is down.

    While a replica is corrupt, no further faults are injected into brokers, because another fault could
    destroy the last valid copy.
    """

    def __init__(
        self, world: SimWorld, members: Members, starts: LogStartChecker, delivery: DeliveryChecker
    ) -> None:
        self._world = world
        self._members = members
        self._random = world.random
        self._starts = starts
        self._delivery = delivery
        self._record_deletion = RecordDeletion(world, members, starts)
        self._bit_rot = BitRot(world, members, self.restart_node)
        self._down: set[str] = set()
        self._current_faults: Counter[str] = Counter()
        """The number of active faults on each host."""
        self.injected: list[InjectedFault] = []

    async def inject_all(
        self,
        faults: Iterable[Fault],
        admit: Callable[[Fault, SimMachine], bool] = lambda fault, machine: True,
    ) -> None:
        """Inject each fault at its planned time, if `admit` accepts it.

        Returns when all faults are over. Raises Violation.
        """
        began = self._world.loop.time()
        under_way: list[asyncio.Future[None]] = []

        for fault in faults:
            await asyncio.sleep(max(0.0, began + fault.at_s - self._world.loop.time()))
            target = fault.target
            machine = (
                find_holder(target, self._members)
                if isinstance(target, Role)
                else self._world.machines[target]
            )
            if machine is not None and self._can_inject(fault, machine) and admit(fault, machine):
                self.injected.append(InjectedFault(fault, machine.host, self._world.loop.time()))
                under_way.append(asyncio.ensure_future(self._inject(fault, machine)))
        await asyncio.gather(*under_way)

    def _can_inject(self, fault: Fault, machine: SimMachine) -> bool:
        if machine.host in self._down:
            return False
        if fault.kind is Kind.ROT:
            is_calm = not any(self._current_faults[broker.host] for broker in self._members.brokers)
            return is_calm and bool(self._bit_rot.corruptible_batches(machine))
        is_corrupted = any(broker.disk.is_corrupted for broker in self._members.brokers)
        return fault.kind in _HARMLESS or machine in self._members.controllers or not is_corrupted

    async def _inject(self, fault: Fault, machine: SimMachine) -> None:
        if fault.kind in _HARMLESS:
            await self._delete_records(fault, machine)
            return

        self._current_faults[machine.host] += 1
        await self._run_fault(fault, machine)
        self._current_faults[machine.host] -= 1

    async def _run_fault(self, fault: Fault, machine: SimMachine) -> None:
        if fault.kind in _STOPPING:
            await self._stop_and_restart(fault, machine)
        elif fault.kind is Kind.ROT:
            await self._corrupt(fault, machine)
        elif fault.kind is Kind.FULL:
            await self._fill_disk(fault, machine)
        else:
            self._start_fault(fault, machine)
            await asyncio.sleep(fault.lasts_s)
            self._end_fault(fault, machine)

    async def _delete_records(self, fault: Fault, machine: SimMachine) -> None:
        if fault.kind is Kind.EXPIRE:
            await self._record_deletion.expire(fault.lasts_s)
        else:
            await self._record_deletion.delete(machine)

    async def _fill_disk(self, fault: Fault, machine: SimMachine) -> None:
        before = machine.disk.usable_bytes_max
        machine.disk.usable_bytes_max = self._random.randrange(_ROOM_MAX_BYTES)
        await asyncio.sleep(fault.lasts_s)
        machine.disk.usable_bytes_max = before

    async def _corrupt(self, fault: Fault, machine: SimMachine) -> None:
        self._down.add(machine.host)
        self._delivery.has_corruption = True
        partition = await self._bit_rot.corrupt(machine)
        await asyncio.sleep(fault.lasts_s)
        await self._bit_rot.repair(machine, partition)
        self._down.remove(machine.host)

    async def _stop_and_restart(self, fault: Fault, machine: SimMachine) -> None:
        self._down.add(machine.host)
        self._starts.check()
        match fault.kind:
            case Kind.KILL:
                machine.kill()
            case Kind.POWER:
                machine.cut_power()
            case Kind.DISK:
                await self._break_disk(machine)
            case Kind.WIPE:
                machine.kill()
                machine.disk.wipe()
                machine.format(self._members.cluster_id, standalone=False)
            case _:
                await machine.stop()

        check_recovery(machine)
        await asyncio.sleep(fault.lasts_s)
        await self.restart_node(machine)
        self._down.remove(machine.host)

    async def _break_disk(self, machine: SimMachine) -> None:
        """Break the disk for a while, and then kill the node if it hasn't halted by itself."""
        disk = machine.disk
        if self._random.random() < 0.5:
            disk.failing = dict.fromkeys(("write", "sync"), errno.EIO)
        else:
            disk.free_bytes = self._random.randrange(_ROOM_MAX_BYTES)
        await asyncio.sleep(_BROKEN_S)

        disk.failing = {}
        disk.free_bytes = None
        machine.halted.clear()
        if machine.node is not None:
            machine.kill()

    def is_down(self, machine: SimMachine) -> bool:
        """Return whether a fault has stopped the node, or is about to."""
        return machine.host in self._down

    async def restart_node(self, machine: SimMachine) -> None:
        """Restart the node. Raises Violation if it halts during startup."""
        try:
            await machine.start()
        except NodeHalted as halted:
            raise Violation(
                Invariant.NO_UNEXPECTED_ERRORS, f"{machine.host} stopped itself: {halted}"
            ) from halted

    def _start_fault(self, fault: Fault, machine: SimMachine) -> None:
        network = self._world.network
        host = machine.host
        match fault.kind:
            case Kind.FREEZE:
                self._world.loop.freeze(host)
            case Kind.BREAK:
                network.break_some(host, 0.5)
            case Kind.SLOW:
                machine.disk.mean_sync_s *= 200
            case Kind.HANG:
                machine.disk.hang()
            case Kind.CLOCK:
                machine.clock_error_s = self._random.uniform(-_WRONG_S, _WRONG_S)
            case _:
                network.cut(self._routes(fault.kind, host))

    def _end_fault(self, fault: Fault, machine: SimMachine) -> None:
        match fault.kind:
            case Kind.FREEZE:
                self._world.loop.thaw(machine.host)
            case Kind.BREAK:
                self._world.network.break_some(machine.host, 0.5)
            case Kind.SLOW:
                machine.disk.mean_sync_s /= 200
            case Kind.HANG:
                machine.disk.release()
            case Kind.CLOCK:
                machine.clock_error_s = 0.0
            case _:
                self._world.network.restore(self._routes(fault.kind, machine.host))

    def _routes(self, kind: Kind, host: str) -> Iterable[Route]:
        """Return the routes that a fault of this kind cuts."""
        others = [machine.host for machine in self._members.machines if machine.host != host]
        if kind is Kind.SPLIT:
            others = [controller.host for controller in self._members.controllers]
        if kind is not Kind.DEAFEN:
            yield from ((host, other) for other in others)
        if kind is not Kind.MUTE:
            yield from ((other, host) for other in others)
