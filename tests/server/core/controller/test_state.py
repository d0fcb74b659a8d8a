"""Tests that the controller's live state matches the state replayed from its log."""

from random import Random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.wire.messages import incremental_alter_configs_request as incremental
from ottla.protocol.wire.messages.abort_transaction_record import AbortTransactionRecord
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.protocol.wire.messages.begin_transaction_record import BeginTransactionRecord
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest
from ottla.protocol.wire.messages.end_transaction_record import EndTransactionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.controller.brokers.registration import UnregisterBroker
from ottla.server.core.controller.configs import IncrementalAlterConfigs
from ottla.server.core.controller.leadership.elections import ElectLeaders
from ottla.server.core.controller.machine import ControllerMachine
from ottla.server.core.controller.periodic import BalanceLeaders, ElectUncleanLeaders
from ottla.server.core.controller.producer_ids import AllocateProducerIds
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.state import ControllerState, apply_all
from ottla.server.core.controller.topics.delete_topics import DeleteTopics
from ottla.server.core.metadata.image import Provenance
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.metadata.record import MetadataRecord, ReplayError
from ottla.server.core.metadata.snapshot import records_of
from ottla.server.core.state_machine.now import Now
from tests.server.core.controller.cluster import TICKET, Cluster, a_config, begun, directory, incarnation
from tests.server.core.controller.requests import create, move, propose, topic
from tests.server.core.metadata.differences import content

BROKERS = (1, 2, 3, 4)


def live(seed: int, commands: int, *, elr: bool) -> Cluster:
    """Return a cluster after random commands for brokers and topics."""
    random = Random(seed)
    cluster = Cluster(
        seed=seed,
        elr=elr,
        min_insync_replicas=random.randint(1, 2),
        unclean_leader_election_enable=seed % 3 == 0,
    )
    for _ in range(commands):
        random.choice(_STEPS)(cluster, random)
        check(cluster)
    return cluster


def _register(cluster: Cluster, random: Random) -> None:
    broker_id = random.choice(BROKERS)
    known = cluster.image.brokers.get(broker_id)
    cluster.register(
        broker_id,
        incarnation_id=incarnation(broker_id, random.randrange(3)),
        previous_broker_epoch=known.epoch if known and random.random() < 0.5 else -1,
        log_dirs=[directory(broker_id, number) for number in range(random.randint(1, 2))],
        rack=random.choice([None, "a", "b"]),
    )


def _beat(cluster: Cluster, random: Random) -> None:
    broker_id = random.choice(BROKERS)
    known = cluster.image.brokers.get(broker_id)
    cluster.heartbeat(
        broker_id,
        want_fence=random.random() < 0.1,
        # A broker in shutdown does not ask for anything else.
        want_shut_down=random.random() < 0.1 or (known is not None and known.in_controlled_shutdown),
        offline_log_dirs=[directory(broker_id, 1)] if random.random() < 0.1 else [],
        cordoned_log_dirs=random.choice([None, [], [directory(broker_id, 0)]]),
    )


def _create(cluster: Cluster, random: Random) -> None:
    name = random.choice(["a", "b.c", "b_c", "d"])
    create(cluster, topic(name, random.randint(1, 4), random.randint(1, 3)))


def _delete(cluster: Cluster, random: Random) -> None:
    request = DeleteTopicsRequest(topic_names=[random.choice(["a", "b.c", "d"])])
    cluster.run(DeleteTopics(request, 5))


def _some_partition(cluster: Cluster, random: Random) -> tuple[str, int] | None:
    topics = cluster.image.topics.sorted_by_name()
    if not topics:
        return None
    chosen = random.choice(topics)
    return chosen.name, random.randrange(len(chosen.partitions))


def _isr(cluster: Cluster, random: Random) -> None:
    chosen = _some_partition(cluster, random)
    partition = chosen and cluster.image.topics.partition(*chosen)
    if not chosen or not partition or cluster.image.brokers.get(partition.leader) is None:
        return
    others = [each for each in partition.replicas if each != partition.leader]
    isr = [partition.leader, *random.sample(others, random.randint(0, len(others)))]
    propose(cluster, partition.leader, *chosen, isr)


def _move(cluster: Cluster, random: Random) -> None:
    chosen = _some_partition(cluster, random)
    if chosen:
        target = random.choice([None, random.sample(BROKERS, random.randint(1, 3))])
        move(cluster, *chosen, target)


def _configure(cluster: Cluster, random: Random) -> None:
    config = incremental.AlterableConfig(
        name="min.insync.replicas", config_operation=0, value=str(random.randint(1, 3))
    )
    resource = incremental.AlterConfigsResource(
        resource_type=2, resource_name=random.choice(["a", "d"]), configs=[config]
    )
    cluster.run(IncrementalAlterConfigs(incremental.IncrementalAlterConfigsRequest(resources=[resource])))


def _elect(cluster: Cluster, random: Random) -> None:
    request = ElectLeadersRequest(election_type=random.randint(0, 1), topic_partitions=None)
    cluster.run(ElectLeaders(request))


def _rest(cluster: Cluster, random: Random) -> None:
    broker = cluster.image.brokers.get(1)
    request = AllocateProducerIdsRequest(broker_id=1, broker_epoch=broker.epoch if broker else 0)
    commands: list[Any] = [
        UnregisterBroker(random.choice(BROKERS)),
        AllocateProducerIds(request),
        BalanceLeaders(),
        ElectUncleanLeaders(),
    ]
    cluster.run(random.choice(commands))


def _wait(cluster: Cluster, random: Random) -> None:
    cluster.pass_ms(random.choice([100, 1_000, 5_000]))


_STEPS = [
    *[_register] * 3,
    *[_beat] * 8,
    *[_create] * 3,
    _delete,
    *[_isr] * 4,
    *[_move] * 2,
    _configure,
    _elect,
]
_STEPS += [_rest, _wait]


def check(cluster: Cluster) -> None:
    """Check the invariants of all partitions."""
    brokers = cluster.image.brokers
    for each in cluster.image.topics.sorted_by_name():
        for _, partition in each.sorted_partitions():
            assert len(set(partition.replicas)) == len(partition.replicas)
            assert set(partition.isr) <= set(partition.replicas)
            assert not set(partition.isr) & set(partition.elr)
            assert partition.isr or cluster.image.features.elr_enabled
            if partition.leader != NO_LEADER:
                assert partition.leader in partition.isr
                assert brokers.is_active(partition.leader)


@settings(deadline=None)
@given(st.integers(0, 100_000), st.booleans())
def test_replaying_the_log_reproduces_the_live_state(seed: int, elr: bool) -> None:
    cluster = live(seed, 40, elr=elr)
    state = ControllerState()
    for record in cluster.log:
        state = apply_all(state, [record])
    assert state == cluster.state
    anew = begun(state, state.next_offset)
    assert anew._replace(registered_at=state.registered_at) == state


@settings(deadline=None)
@given(st.integers(0, 100_000), st.booleans(), st.integers(0, 200))
def test_loading_a_snapshot_restores_the_same_state(seed: int, elr: bool, cut: int) -> None:
    log = live(seed, 40, elr=elr).log
    cut = max(3 + elr * 2, min(cut, len(log)))
    whole = ControllerState()
    for record in log[:cut]:
        whole = apply_all(whole, [record])
    loader = MetadataLoader()
    loader.load_snapshot([record.message for record in records_of(whole.image)], Provenance(cut - 1))
    fresh = ControllerState.of(loader.loaded, cut)
    for record in log[cut:]:
        whole, fresh = apply_all(whole, [record]), apply_all(fresh, [record])
    assert content(fresh.image) == content(whole.image)
    assert fresh.names == whole.names


@settings(deadline=None)
@given(st.integers(0, 100_000), st.booleans())
def test_brokers_have_the_same_image_as_the_controller(seed: int, elr: bool) -> None:
    cluster = live(seed, 40, elr=elr)
    loader = MetadataLoader()
    loader.load_batch([record.message for record in cluster.log], 0, epoch=1, timestamp_ms=0)
    loader.publish()
    assert content(loader.image) == content(cluster.image)
    assert loader.image.provenance == Provenance(len(cluster.log) - 1, 1, 0)


def test_a_decision_does_not_change_the_state() -> None:
    cluster = live(5, 40, elr=False)
    state, soft = cluster.state, cluster.soft
    again = live(5, 40, elr=False)
    cluster.decide(UnregisterBroker(1))
    assert (cluster.state, cluster.soft) == (state, soft) == (again.state, again.soft)


def test_the_state_machine_uses_its_settings_for_decisions() -> None:
    cluster = Cluster()
    machine = ControllerMachine(cluster.entropy, a_config())
    decision = machine.decide(cluster.state, cluster.soft, UnregisterBroker(1), TICKET, Now(1, 1))
    assert [response.ticket for response in decision.responses] == [TICKET]
    assert machine.forget(SoftState(), frozenset({TICKET})) == SoftState()


def test_brokers_must_catch_up_with_a_new_controller_before_being_unfenced() -> None:
    state = Cluster().start_brokers(1, 2).state
    assert begun(state, 70).registered_at.sorted_items() == [(1, 69), (2, 69)]


def test_a_new_controller_rolls_back_an_open_transaction() -> None:
    before = Cluster().start_brokers(1).state
    opened = apply_all(before, [MetadataRecord(BeginTransactionRecord(), 0)])
    opened = apply_all(opened, [MetadataRecord(TopicRecord(name="half", topic_id=bytes(15) + b"x"), 0)])
    aborted = apply_all(begun(opened, opened.next_offset), [MetadataRecord(AbortTransactionRecord(), 0)])
    assert aborted.image == before.image
    assert not aborted.names


def test_unmatched_transaction_records_stop_replay() -> None:
    begin = MetadataRecord(BeginTransactionRecord(), 0)
    with pytest.raises(ReplayError, match="was never closed"):
        apply_all(ControllerState(), [begin, begin])
    with pytest.raises(ReplayError, match="there is no open transaction"):
        apply_all(ControllerState(), [MetadataRecord(EndTransactionRecord(), 0)])
