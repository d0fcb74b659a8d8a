"""Runs a random history for a three-replica partition: first with faults, then without until the replicas
converge."""

from collections.abc import Callable
from random import Random

from tests.server.core.replication.log_in_memory import Entry
from tests.server.core.replication.simulated_controller import Controller
from tests.server.core.replication.simulated_replica import Replica
from tests.support.seeded import Schedule, must

FAULTY_MS, QUIET_MS = 4_000, 1_500
_BROKERS = 1, 2, 3


class World:
    """The brokers, the committed records, and the number of acknowledged ones."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.schedule = Schedule(self.random)
        self.min_isr = self.random.choice((1, 2))
        self.latency_max_ms, self.loss = self.random.choice((5, 30)), self.random.choice((0, 0.02, 0.3))
        self.committed: list[Entry] = []
        self.acknowledged = 0
        self._last_value = 0
        self.controller = Controller()
        self.replicas = {broker: Replica(self, broker) for broker in _BROKERS}

    def after_a_while(self, action: Callable[[], None]) -> None:
        self.schedule.soon(self.latency_max_ms, action)

    def is_lost(self) -> bool:
        return self.random.random() < self.loss

    def produce(self) -> None:
        """Send records to every broker that considers itself the leader."""
        for replica in self.replicas.values():
            if replica.leads:
                self._last_value += 1
                replica.produce(self._last_value)

    def acknowledge(self, offset: int, value: int) -> None:
        committed = offset < len(self.committed) and self.committed[offset].value == value
        must(committed, "acknowledged records are committed", offset, value)
        self.acknowledged += 1

    def check_isr(self) -> None:
        """Check that every member of the ISR has all committed records, because it can become leader."""
        for broker in self.controller.partition.isr:
            log = self.replicas[broker].log
            there = log.entries(log.log_start_offset, len(self.committed))
            has_all = there == self.committed[log.log_start_offset :]
            must(has_all, "replicas in sync have all committed records", broker, log.log_end_offset)

    def check_committed(self, replica: Replica) -> None:
        """Check that all replicas agree on the committed records."""
        start, end = max(replica.verified, replica.log.log_start_offset), replica.role.high_watermark
        must(
            end <= replica.log.log_end_offset,
            "a replica commits only records that it has",
            replica.broker,
            end,
        )
        for offset, entry in enumerate(replica.log.entries(start, end), start):
            if offset == len(self.committed):
                must(replica.leads, "only the leader commits new records", replica.broker, offset)
                self.committed.append(entry)
            must(
                entry == self.committed[offset],
                "all replicas agree on the committed records",
                replica.broker,
                offset,
            )
        replica.verified = max(start, end)


def run_history(seed: int) -> World:
    """Run one history. Raises `Violation`."""
    world = World(seed)
    _keep_producing(world)
    while world.schedule.now_ms < FAULTY_MS:
        world.random.choice(_EVENTS)(world, world.replicas[world.random.choice(_BROKERS)])
        world.schedule.run(world.random.randint(0, 300))
    _end_faults(world)
    before = world.acknowledged
    world.schedule.run(QUIET_MS)
    must(world.acknowledged > before, "records are acknowledged after the faults")
    _must_agree(world)
    return world


def _keep_producing(world: World) -> None:
    if world.schedule.now_ms < FAULTY_MS + QUIET_MS // 2:
        world.produce()
        world.schedule.soon(60, lambda: _keep_producing(world))


def _kill(world: World, one: Replica) -> None:
    """Stop a broker. The controller may detect this immediately."""
    if one.alive:
        one.stop()
        if world.random.random() < 0.7:
            world.controller.fence(one.broker)


def _lose_power(world: World, one: Replica) -> None:
    """Cut the power of a broker, which loses the end of its log. Another replica must be in sync."""
    if {*world.controller.partition.isr} - {one.broker}:
        _kill(world, one)
        world.controller.fence(one.broker)
        one.log.truncate_to(world.random.randint(one.log.log_start_offset, one.log.log_end_offset))
        one.verified = min(one.verified, one.log.log_end_offset)
        if world.random.random() < 0.5:
            _restart(world, one)


def _restart(world: World, one: Replica) -> None:
    if not one.alive:
        world.controller.register(one.broker)
        one.start()


def _hand_over(world: World, one: Replica) -> None:
    world.controller.hand_over(one.broker)


def _fence(world: World, one: Replica) -> None:
    """Fence a broker that is alive."""
    world.controller.fence(one.broker)
    one.is_cut_off_from_controller = True


def _isolate(world: World, one: Replica) -> None:
    one.is_cut_off_from_brokers = True


def _heal(world: World, one: Replica) -> None:
    one.is_cut_off_from_brokers = one.is_cut_off_from_controller = False
    if one.alive:
        world.controller.unfence(one.broker)


def _delete_records(world: World, one: Replica) -> None:
    if one.leads:
        one.delete_records()


_EVENTS: tuple[Callable[[World, Replica], None], ...] = (
    _kill,
    _lose_power,
    _restart,
    _restart,
    _restart,
    _hand_over,
    _fence,
    _isolate,
    _heal,
    _heal,
    _heal,
    _delete_records,
)


def _end_faults(world: World) -> None:
    world.loss = 0.0
    for one in world.replicas.values():
        _restart(world, one)
        _heal(world, one)


def _must_agree(world: World) -> None:
    state = world.controller.partition
    must(set(state.isr) == set(state.replicas), "all replicas are in sync after the faults", state)
    start = max(each.log.log_start_offset for each in world.replicas.values())
    for each in world.replicas.values():
        is_equal = each.log.entries(start, each.log.log_end_offset) == world.committed[start:]
        must(is_equal, "all logs have exactly the committed records", each.broker)
        must(
            each.role.high_watermark == len(world.committed),
            "all replicas know the high watermark",
            each.broker,
        )
