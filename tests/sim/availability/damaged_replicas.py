"""Cases in which replicas of `triple-0` lose records on disk. Broker 1 is the last leader before each
outage."""

import asyncio

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.elections import elect_leaders
from ottla.overview.explanations.questions import explain_cluster
from ottla.overview.findings import Suggestion
from ottla.protocol.election_type import ElectionType
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.server.core.log.files.checkpoints import RECOVERY_POINTS, encode_offsets
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from ottla.sim.machine import SimMachine
from tests.sim.availability.busy_cluster import BusyCluster
from tests.sim.availability.traffic import PARTITIONS

SETTINGS = {"log.flush.offset.checkpoint.interval.ms": "1000"}
"""Saves each case a minute of waiting for the first checkpoint."""
DAMAGED = TopicPartition("triple", 0)
_CHECKPOINT = f"/data/{RECOVERY_POINTS}"
_SETTLE_S = 4


async def a_bit_flips_in_the_last_leader(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, cluster.leader)
    await _elect_a_follower(cluster)


async def all_nodes_crash_again_before_the_election(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, cluster.leader)
    await _crash(cluster)
    await _start(*cluster.controllers, cluster.leader)
    await _start(*cluster.followers)
    await _elect_a_follower(cluster)


async def all_brokers_restart_in_turn_before_the_election(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, cluster.leader)
    for broker in cluster.brokers:
        await broker.stop()
        await _start(broker)
    await _elect_a_follower(cluster)


async def the_directory_of_the_last_leader_is_removed(cluster: BusyCluster) -> None:
    await _crash(cluster)
    cluster.leader.disk.remove_tree(f"/data/{DAMAGED}")
    await _start_the_leader_last(cluster)
    await _elect_a_follower(cluster)


async def a_bit_flips_in_a_follower(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, cluster.followers[0])
    assert len(_state(cluster).isr) == 3


async def a_bit_flips_in_a_leader_that_crashes_alone(cluster: BusyCluster) -> None:
    await asyncio.sleep(_SETTLE_S)
    cluster.leader.kill()
    _flip(cluster.leader)
    await _start(cluster.leader)
    assert len(_state(cluster).isr) == 3


async def a_bit_flips_in_the_only_replica(cluster: BusyCluster) -> None:
    await _crash(cluster)
    _flip(cluster.leader, TopicPartition("single", 0))
    await _start_the_leader_last(cluster)
    assert not _leaderless(cluster)


async def a_bit_flips_in_all_replicas(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, *cluster.brokers)
    await _elect_a_follower(cluster)


async def the_intact_replicas_are_gone_for_good(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, cluster.leader)
    for broker in reversed(cluster.brokers):
        await broker.stop()
    await _start(cluster.leader)
    await _elect(cluster)
    assert _state(cluster).leader == 1


async def an_empty_replica_is_the_last_to_be_withheld(cluster: BusyCluster) -> None:
    """The records that broker 1 has acknowledged alone are lost, but none that broker 2 has."""
    double = TopicPartition("double", 0)
    empty, longest, _ = cluster.brokers
    election = elect_leaders(ElectionType.UNCLEAN, [double])
    await _crash(cluster)
    _flip(empty, double)
    await _start_the_leader_last(cluster)
    empty.kill()
    await cluster_of(cluster.admin).call(election)
    await asyncio.sleep(_SETTLE_S)
    longest.kill()
    longest.disk.replace(_CHECKPOINT, encode_offsets({double: 1_000_000}))
    await _start(longest)
    await _start(empty)
    await cluster_of(cluster.admin).call(election)
    assert _leaderless(cluster) == [double], "no node knows which log is the longest"
    advice = await _last_advice(cluster)
    assert "Restart broker 2 cleanly" in advice.text
    assert "run the election" in advice.text
    await longest.stop()
    await _start(longest)
    assert " ".join((await _last_advice(cluster)).command).endswith("unclean --topic double --partition 0")
    await cluster_of(cluster.admin).call(election)
    assert _state(cluster, double).leader == 2


async def an_operator_removes_a_damaged_replica(cluster: BusyCluster) -> None:
    await asyncio.sleep(_SETTLE_S)
    _flip(cluster.leader)
    await cluster.leader.stop()
    cluster.leader.disk.remove_tree(f"/data/{DAMAGED}")
    await _start(cluster.leader)
    assert len(_state(cluster).isr) == 3
    await _crash_with_flipped_bits(cluster)
    assert _state(cluster).leader == 1


async def a_write_is_torn_above_the_recovery_point(cluster: BusyCluster) -> None:
    await _crash(cluster)
    content = cluster.leader.disk.read_all(_segment(DAMAGED))
    cluster.leader.disk.write(_segment(DAMAGED), len(content), content[: HEADER_SIZE + 1])
    await _start_the_leader_last(cluster)
    assert not _leaderless(cluster)


async def the_checkpoint_is_missing(cluster: BusyCluster) -> None:
    await _crash(cluster)
    cluster.leader.disk.remove(_CHECKPOINT)
    await _start_the_leader_last(cluster)
    assert not _leaderless(cluster)


async def the_checkpoint_is_too_high(cluster: BusyCluster) -> None:
    await _crash(cluster)
    cluster.leader.disk.replace(_CHECKPOINT, encode_offsets({DAMAGED: 1_000_000}))
    await _start_the_leader_last(cluster)
    await _elect_a_follower(cluster)


async def a_bit_flips_before_the_metadata_has_directories(cluster: BusyCluster) -> None:
    await _crash_with_flipped_bits(cluster, cluster.leader)
    assert not _leaderless(cluster)


async def a_topic_is_created_again_just_before_the_crash(cluster: BusyCluster) -> None:
    again = TopicPartition("double", 0)
    await asyncio.sleep(_SETTLE_S)
    await cluster.admin.delete_topics([again.topic])
    await cluster.admin.create_topic(again.topic, assignment={0: [1, 2]})
    await _crash(cluster, after_s=0.5)
    await _start_the_leader_last(cluster)
    assert not _leaderless(cluster)


async def _crash_with_flipped_bits(cluster: BusyCluster, *damaged: SimMachine) -> None:
    await _crash(cluster)
    for broker in damaged:
        _flip(broker)
    await _start_the_leader_last(cluster)


async def _crash(cluster: BusyCluster, after_s: float = _SETTLE_S) -> None:
    """Kill all nodes, the followers first, so that broker 1 is the last known leader."""
    await asyncio.sleep(after_s)
    for follower in cluster.followers:
        follower.kill()
    await asyncio.sleep(1)
    for machine in (*cluster.controllers, cluster.leader):
        machine.kill()


async def _start_the_leader_last(cluster: BusyCluster) -> None:
    await _start(*cluster.controllers, *cluster.followers)
    await _start(cluster.leader)


async def _start(*machines: SimMachine) -> None:
    await asyncio.gather(*(machine.start() for machine in machines))
    await asyncio.sleep(_SETTLE_S)


async def _elect_a_follower(cluster: BusyCluster) -> None:
    assert _leaderless(cluster) == [DAMAGED], "only the damaged partition waits for an election"
    await _elect(cluster)
    assert _state(cluster).leader != 1
    assert len(_state(cluster).isr) == 3


async def _elect(cluster: BusyCluster) -> None:
    await cluster_of(cluster.admin).call(elect_leaders(ElectionType.UNCLEAN, [DAMAGED]))
    await asyncio.sleep(_SETTLE_S)


async def _last_advice(cluster: BusyCluster) -> Suggestion:
    """Return the last step that `status` suggests for the worst problem."""
    worst, *_ = await explain_cluster(cluster_of(cluster.admin))
    return worst.suggestions[-1]


def _flip(broker: SimMachine, partition: TopicPartition = DAMAGED) -> None:
    """Damage the first record."""
    broker.disk.flip(_segment(partition), HEADER_SIZE + 1, 0)


def _segment(partition: TopicPartition) -> str:
    return f"/data/{partition}/{0:020}.log"


def _state(cluster: BusyCluster, partition: TopicPartition = DAMAGED) -> PartitionRegistration:
    state = cluster.image.topics.partition(*partition)
    assert state is not None
    return state


def _leaderless(cluster: BusyCluster) -> list[TopicPartition]:
    return [partition for partition in PARTITIONS if _state(cluster, partition).leader == NO_LEADER]
