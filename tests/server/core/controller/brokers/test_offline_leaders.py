"""A partition never has an offline leader after any mix of heartbeats, disk failures and shutdowns."""

from collections.abc import Callable
from random import Random

import pytest

from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages import assign_replicas_to_dirs_request as assignment
from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.brokers import failover, log_dirs
from ottla.server.core.controller.brokers.directories import AssignReplicasToDirs
from ottla.server.core.controller.brokers.heartbeats import BrokerHeartbeat
from ottla.server.core.controller.brokers.registration import RegisterBroker, UnregisterBroker
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from tests.server.core.controller.cluster import Cluster, a_registration, directory
from tests.server.core.controller.requests import partition, propose
from tests.support.seeded import PlantedBug, blocks, must

_ONLINE = "no leader is offline"
_BROKERS = (1, 2, 3)
_PARTITIONS = range(8)
_DIRECTORIES = range(3)


@pytest.fixture(autouse=True)
def _short_passes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let other events happen between the passes of a failover."""
    monkeypatch.setattr(failover, "CHANGES_PER_PASS_MAX", 2)


class History:
    """Three brokers with three directories each, which send random requests to a controller."""

    def __init__(self, seed: int) -> None:
        self._random = random = Random(seed)
        self._cluster = cluster = Cluster(30, elr=random.random() < 0.5, min_insync_replicas=2)
        self._failed = {broker_id: set[Uuid]() for broker_id in _BROKERS}
        """The directories that the current incarnation of each broker has reported as failed."""
        for broker_id in _BROKERS:
            cluster.start_brokers(broker_id, log_dirs=_directories_of(broker_id))
        replicas = [random.sample(_BROKERS, 1 + seed % 3) for _ in _PARTITIONS]
        is_unclean = random.choice(["true", "false"])
        self._topic_id = cluster.create_topic("foo", replicas, unclean_leader_election_enable=is_unclean)
        for broker in cluster.image.brokers.sorted():
            for index in _PARTITIONS:
                self._assign(broker, index)

    def run(self) -> None:
        """Raise Violation if a leader is offline while no failover is under way."""
        for _ in range(80):
            self._step(self._random.choice(_BROKERS))
            if failover.ContinueFailover.__name__ not in self._cluster.timers:
                self._check()
        self._cluster.pass_ms(1_000)
        self._check()

    def _check(self) -> None:
        for index in _PARTITIONS:
            state = partition(self._cluster, index=index)
            must(state.leader == NO_LEADER or self._is_online(state.leader, state), _ONLINE, index, state)

    def _is_online(self, broker_id: int, state: PartitionRegistration) -> bool:
        is_active = self._cluster.image.brokers.is_active(broker_id)
        return is_active and state.directory(broker_id) not in self._failed[broker_id]

    def _step(self, broker_id: int) -> None:
        cluster = self._cluster
        roll = self._random.random()
        broker = cluster.image.brokers.get(broker_id)
        if broker is None or roll < 0.1:
            self._restart(broker_id)
        elif roll < 0.6:
            self._send_heartbeat(broker_id)
        elif roll < 0.65:
            self._assign(broker, self._random.choice(_PARTITIONS))
        elif roll < 0.75:
            self._expand_isrs(broker_id)
        elif roll < 0.76:
            cluster.run(UnregisterBroker(broker_id))
        elif roll < 0.8:  # another controller takes over
            cluster.soft = SoftState()
            cluster.timers.clear()
            cluster.run(Activate([]))
        else:
            cluster.pass_ms(self._random.choice([failover.NEXT_PASS_MS, 200, 5_000]))

    def _send_heartbeat(self, broker_id: int) -> None:
        random = self._random
        failed = self._failed[broker_id]
        if random.random() < 0.25 and len(failed) < len(_DIRECTORIES) - 1:  # without the last, a broker halts
            failed.add(random.choice(_directories_of(broker_id)))
        self._cluster.heartbeat(
            broker_id,
            want_fence=random.random() < 0.25,
            want_shut_down=random.random() < 0.1,
            offline_log_dirs=sorted(failed),
        )

    def _restart(self, broker_id: int) -> None:
        """Register a new incarnation, perhaps without one directory. The controller may refuse it."""
        cluster = self._cluster
        failed = set(self._random.sample(_directories_of(broker_id), self._random.randint(0, 1)))
        old = cluster.image.brokers.get(broker_id)
        request = a_registration(
            broker_id,
            incarnation_id=Uuid(self._random.randbytes(16)),
            log_dirs=sorted(set(_directories_of(broker_id)) - failed),
            previous_broker_epoch=self._random.choice([-1, old.epoch if old else -1]),
        )
        if cluster.run(RegisterBroker(request, 4)) is None:  # it waits for the passes of a clean-up
            cluster.pass_ms(1_000)
        if (new := cluster.image.brokers.get(broker_id)) and new.incarnation_id == request.incarnation_id:
            self._failed[broker_id] = failed

    def _assign(self, broker: BrokerRegistration, index: int) -> None:
        partitions = [assignment.PartitionData(partition_index=index)]
        placed = assignment.DirectoryData(
            id=self._random.choice(_directories_of(broker.id)),
            topics=[assignment.TopicData(topic_id=self._topic_id, partitions=partitions)],
        )
        request = assignment.AssignReplicasToDirsRequest(
            broker_id=broker.id, broker_epoch=broker.epoch, directories=[placed]
        )
        self._cluster.run(AssignReplicasToDirs(request))

    def _expand_isrs(self, leader: int) -> None:
        """Propose any replica: a leader may not know yet that it is offline."""
        for index in _PARTITIONS:
            if (state := partition(self._cluster, index=index)).leader == leader:
                isr = sorted({*state.isr, self._random.choice(state.replicas)})
                propose(self._cluster, leader, "foo", index, isr)


def _directories_of(broker_id: int) -> list[Uuid]:
    return [directory(broker_id, number) for number in _DIRECTORIES]


@pytest.mark.integration
@pytest.mark.parametrize("block", blocks(5, quick=1))
def test_random_histories_never_leave_an_offline_leader(block: int) -> None:
    for seed in range(block * 100, block * 100 + 100):
        History(seed).run()


def unfencing_ignores_a_failure_in_the_same_heartbeat(patch: pytest.MonkeyPatch) -> None:
    next_state = BrokerHeartbeat._next
    patch.setattr(BrokerHeartbeat, "_next", lambda *given, may_lead: next_state(*given, may_lead=True))


def a_failed_directory_keeps_its_leaders(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(log_dirs, "moves_from", lambda *_: [])


def a_failover_ends_after_its_first_pass(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(failover, "_one_pass", lambda context, records: records)


@pytest.mark.integration
@pytest.mark.parametrize(
    "plant",
    [
        unfencing_ignores_a_failure_in_the_same_heartbeat,
        a_failed_directory_keeps_its_leaders,
        a_failover_ends_after_its_first_pass,
    ],
)
def test_a_planted_bug_is_found(plant: Callable[[pytest.MonkeyPatch], None]) -> None:
    assert PlantedBug(plant, _ONLINE, 0).is_found(lambda seed: History(seed).run())
