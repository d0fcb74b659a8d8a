"""Sets and removes the replication throttles for reassignments (KIP-73)."""

import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from ottla.cli.kafka.reassign_partitions.current import live_brokers
from ottla.cli.kafka.reassign_partitions.plan_file import TopicPartitionReplica
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.reassignments import Reassignment
from ottla.java.hash_order import hash_order
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import TopicPartition

_RATES: Final = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
_DIRECTORY_RATE: Final = "replica.alter.log.dirs.io.max.bytes.per.second"
_REPLICAS: Final = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")


class Move(NamedTuple):
    """The source and destination brokers in a partition's reassignment."""

    sources: frozenset[int]
    destinations: frozenset[int]


Moves = dict[TopicPartition, Move]


def moves(
    under_way: Mapping[TopicPartition, Reassignment],
    targets: Mapping[TopicPartition, Sequence[int]],
    current: Mapping[TopicPartition, Sequence[int]],
) -> Moves:
    """Return the moves already in progress, combined with the new moves that `targets` requires."""
    all_moves = {
        name: Move(
            frozenset(reassignment.replicas) - frozenset(reassignment.adding), frozenset(reassignment.adding)
        )
        for name, reassignment in under_way.items()
    }

    for name, replicas in targets.items():
        sources = all_moves[name].sources if name in all_moves else frozenset(current[name])
        all_moves[name] = Move(sources, frozenset(replicas) - sources)
    return all_moves


async def throttle_moves(cluster: Cluster, moving: Moves, rate: int) -> None:
    alterations = []
    for topic in {topic_partition.topic: None for topic_partition in moving}:
        topic_moves = {
            topic_partition.partition: move
            for topic_partition, move in moving.items()
            if topic_partition.topic == topic
        }
        lists = (
            _format_replicas(
                (index, broker) for index, move in topic_moves.items() for broker in move.sources
            ),
            _format_replicas(
                (index, broker) for index, move in topic_moves.items() for broker in move.destinations
            ),
        )
        throttled = dict(zip(_REPLICAS, lists, strict=True))
        alterations.append(alter_configs(ConfigResource(ConfigResourceType.TOPIC, topic), throttled, ()))

    brokers = sorted(
        {broker_id for move in moving.values() for broker_id in move.sources | move.destinations}
    )
    rates = dict.fromkeys(_RATES, str(rate))
    alterations += [alter_configs(_broker(broker), rates, ()) for broker in brokers]

    await cluster.call_all(alterations)
    sys.stdout.write(f"The inter-broker throttle limit was set to {rate} B/s\n")


async def throttle_directory_moves(
    cluster: Cluster, replicas: Iterable[TopicPartitionReplica], rate: int
) -> None:
    brokers = sorted({replica.broker for replica in replicas})
    await cluster.call_all(
        alter_configs(_broker(broker), {_DIRECTORY_RATE: str(rate)}, ()) for broker in brokers
    )
    sys.stdout.write(f"The replica-alter-dir throttle limit was set to {rate} B/s\n")


async def clear_throttles(cluster: Cluster, targets: Sequence[tuple[TopicPartition, Sequence[int]]]) -> None:
    """Remove the throttles from the plan's topics and from every broker.

    All brokers are cleared because, once a move has finished, its source brokers are no longer known.
    """
    named = {broker for _, replicas in targets for broker in replicas}
    brokers = sorted(named | set(await live_brokers(cluster)))
    sys.stdout.write(
        f"Clearing broker-level throttles on broker{'' if len(brokers) == 1 else 's'} "
        f"{','.join(str(broker) for broker in brokers)}\n"
    )

    topics = hash_order(topic_partition.topic for topic_partition, _ in targets)
    plural = "" if len(topics) == 1 else "s"
    sys.stdout.write(f"Clearing topic-level throttles on topic{plural} {','.join(topics)}\n")

    await cluster.call_all(
        [
            *(alter_configs(_broker(broker), {}, [*_RATES, _DIRECTORY_RATE]) for broker in brokers),
            *(
                alter_configs(ConfigResource(ConfigResourceType.TOPIC, topic), {}, _REPLICAS)
                for topic in topics
            ),
        ]
    )


def _format_replicas(replicas: Iterable[tuple[int, int]]) -> str:
    """Format replicas as `PARTITION:BROKER,…`, sorted as strings."""
    return ",".join(sorted(f"{partition}:{broker}" for partition, broker in replicas))


def _broker(broker: int) -> ConfigResource:
    return ConfigResource(ConfigResourceType.BROKER, str(broker))
