"""Generates random cluster histories: faults and changes, then a fault-free period for recovery."""

from collections.abc import Callable
from random import Random

from ottla.protocol.wire.messages.alter_partition_reassignments_request import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from ottla.protocol.wire.messages.create_topics_request import CreateTopicsRequest
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest
from ottla.server.core.controller.leadership.elections import ElectLeaders
from ottla.server.core.controller.state import ControllerState
from ottla.server.core.controller.topics.create_topics import CreateTopics
from ottla.server.core.controller.topics.reassignments import AlterPartitionReassignments
from ottla.server.core.metadata.partitions import LeaderRecoveryState, PartitionRegistration
from tests.server.core.controller.cluster import a_topic
from tests.server.core.controller.simulated_broker import TOPIC, Broker
from tests.server.core.controller.simulated_controllers import Controllers
from tests.support.seeded import Schedule, must

FAULTY_MS, QUIET_MS = 12_000, 5_000


class World:
    """Four brokers, one partition on three of them."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.schedule = Schedule(self.random)
        self.elr = self.random.random() < 0.5
        self.min_isr = 2 if self.elr else 1
        self.acknowledged: set[int] = set()
        self._last_value = 0
        self.brokers: dict[int, Broker] = {}
        self._checked: PartitionRegistration | None = None
        self.controllers = Controllers(self.schedule, self._check_isr, elr=self.elr)
        for broker_id in (1, 2, 3, 4):
            self.brokers[broker_id] = Broker(self, broker_id)

    def _check_isr(self, state: ControllerState) -> None:
        """Check that all replicas in sync have all acknowledged records."""
        partition = state.image.topics.partition(TOPIC, 0)
        if partition is None or partition == self._checked:
            return
        self._checked = partition
        if partition.leader >= 0 and partition.leader_recovery_state is LeaderRecoveryState.RECOVERING:
            # All eligible replicas have failed at once, so the last known leader may lack records.
            self.acknowledged.intersection_update(self.brokers[partition.leader].log)
        for broker in map(self.brokers.__getitem__, partition.isr):
            holds = self.acknowledged <= set(broker.log) or not broker.is_registered
            must(holds, "replicas in sync have all acknowledged records", broker.id, partition)

    def next_value(self) -> int:
        self._last_value += 1
        return self._last_value

    @property
    def partition(self) -> PartitionRegistration | None:
        """The committed state of the partition."""
        return self.controllers.image(self.controllers.committed).topics.partition(TOPIC, 0)

    def counted_on(self) -> set[int]:
        """Replicas that can become leader without loss. Without KIP-966 also those about to join the ISR."""
        states = self.controllers.states[self.controllers.committed :]
        counted: set[int] = set()
        for state in states:
            partition = state.image.topics.partition(TOPIC, 0)
            if partition is not None:
                counted |= {*partition.isr, *partition.elr, *partition.last_known_elr}
        return counted if self.elr else counted.union(*(each.proposed for each in self.brokers.values()))

    def is_sound(self) -> bool:
        """Whether all replicas are in sync, and all brokers are alive and registered."""
        partition = self.partition
        all_in_sync = partition is not None and set(partition.isr) == set(partition.replicas)
        return all_in_sync and all(broker.is_registered for broker in self.brokers.values())


def _at_random(world: World) -> None:
    while world.schedule.now_ms < FAULTY_MS:
        world.random.choice(_EVENTS)(world)
        world.schedule.run(world.random.randint(0, 600))


def run_history(seed: int, live: Callable[[World], None] = _at_random) -> World:
    """Run `live`, which causes all faults and changes, then let the cluster recover. Raises `Violation`."""
    world = World(seed)
    world.schedule.run(1_000)
    topic = a_topic(TOPIC, [[1, 2, 3]])
    world.controllers.submit(CreateTopics(CreateTopicsRequest(topics=[topic]), frozenset()))
    world.schedule.run(500)
    live(world)
    _end_faults(world)
    world.schedule.run(QUIET_MS)
    _must_recover(world)
    return world


def _kill(world: World) -> None:
    world.random.choice(list(world.brokers.values())).stop(clean=False)


def _lose_power(world: World) -> None:
    """Let one broker lose the end of its log, and perhaps restart immediately.

    It must not be needed for a new leader. With KIP-966 any broker may lose power if all others are in sync.
    """
    one = world.random.choice(list(world.brokers.values()))
    if one.id in world.counted_on() and not (world.elr and world.is_sound()):
        return
    one.stop(clean=False)
    del one.log[world.random.randint(0, len(one.log)) :]
    if world.random.random() < 0.5:
        one.start()


def _leave(world: World) -> None:
    world.random.choice(list(world.brokers.values())).leaving = True


def _restart(world: World) -> None:
    for broker in world.brokers.values():
        if not broker.alive:
            broker.start()


def _cut_off(world: World) -> None:
    world.random.choice(list(world.brokers.values())).cut_off = True


def _heal(world: World) -> None:
    for broker in world.brokers.values():
        broker.cut_off = False


def _fail_over(world: World) -> None:
    world.controllers.fail_over()


def _elect(world: World) -> None:
    world.controllers.submit(ElectLeaders(ElectLeadersRequest(election_type=0, topic_partitions=None)))


def _move(world: World) -> None:
    """Move the partition to three brokers, or cancel a move."""
    move(world, world.random.sample(sorted(world.brokers), 3) if world.random.random() < 0.7 else None)


def move(world: World, target: list[int] | None) -> None:
    """Start to move the partition to these brokers. None cancels a move."""
    wanted = ReassignablePartition(partition_index=0, replicas=target)
    request = AlterPartitionReassignmentsRequest(topics=[ReassignableTopic(name=TOPIC, partitions=[wanted])])
    world.controllers.submit(AlterPartitionReassignments(request))


_EVENTS: tuple[Callable[[World], None], ...] = (
    _kill,
    _kill,
    _lose_power,
    _leave,
    _restart,
    _restart,
    _cut_off,
    _heal,
    _fail_over,
    _elect,
    _move,
    _move,
)


def _end_faults(world: World) -> None:
    _heal(world)
    for broker in world.brokers.values():
        if broker.alive and broker.leaving:
            broker.stop(clean=False)
    _restart(world)


def _must_recover(world: World) -> None:
    partition = world.partition
    must(partition is not None, "the topic exists")
    assert partition is not None
    brokers = world.controllers.image(world.controllers.committed).brokers
    must(len(list(brokers.alive())) == len(world.brokers), "all brokers are registered after the faults")
    must(
        set(partition.isr) == set(partition.replicas), "all replicas are in sync after the faults", partition
    )
    must(
        partition.leader == partition.preferred_leader,
        "the preferred replica leads after the faults",
        partition,
    )
    must(not partition.is_reassigning, "every reassignment completes", partition)
    before = len(world.acknowledged)
    world.schedule.run(1_000)
    must(len(world.acknowledged) > before, "records are acknowledged after the faults")
