"""A broker's per-partition metrics and partition counts.

As in Kafka, followers report 0 for the ISR metrics.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from ottla.metrics.prometheus import Family, Labels, gauge
from ottla.server.node.monitoring.slices import Slices
from ottla.server.requests.broker import Broker
from ottla.server.runtime.partitions.partition import Partition


async def families(broker: Broker, slices: Slices) -> list[Family]:
    partitions = list[Partition]()
    replicas = partial(_replication_factor, broker)
    topics = list(broker.partitions.traffic)  # listing all partitions at once would take too long
    held = list[Partition]()
    damaged = list[tuple[Labels, float]]()
    leaders = under_replicated = under_min_isr = uncleanable = 0

    async for batch in slices.batches(
        partition for topic in topics for partition in broker.partitions.of_topic(topic)
    ):
        partitions += batch
        for partition in batch:
            uncleanable += partition.log.is_uncleanable and partition.log.config.compacts
            if (offset := partition.log.damaged_offset) is not None:
                damaged.append((_labels(partition), offset))
            if partition.leader is not None:
                leaders += 1
                under_replicated += len(partition.leader.isr) < replicas(partition)
                under_min_isr += _is_under_min_isr(partition)
                if not partition.log.is_deleted and _hidden_records(partition):
                    held.append(partition)

    manager = "kafka_server_replicamanager_"
    samples = partial(_samples, partitions)
    return [
        gauge(f"{manager}partitioncount", "Replicas on this broker.", len(partitions)),
        gauge(f"{manager}leadercount", "Partitions that this broker leads.", leaders),
        gauge(
            f"{manager}underreplicatedpartitions",
            "Partitions led by this broker that have an out-of-sync replica.",
            under_replicated,
        ),
        gauge(
            f"{manager}underminisrpartitioncount",
            "Partitions led by this broker that reject writes with acks=all.",
            under_min_isr,
        ),
        gauge("kafka_cluster_partition_replicascount", "The replication factor.", samples(replicas)),
        gauge(
            "kafka_cluster_partition_atminisr", "1 at exactly min.insync.replicas.", samples(_is_at_min_isr)
        ),
        gauge(
            "kafka_cluster_partition_underminisr", "1 below min.insync.replicas.", samples(_is_under_min_isr)
        ),
        gauge(
            "kafka_cluster_partition_laststableoffsetlag",
            "Records that open transactions hide from read_committed consumers.",
            samples(_hidden_records),
        ),
        gauge(
            "ottla_transactions_held_offset",
            "The last stable offset of a partition in which an open transaction hides records.",
            _samples(held, lambda partition: partition.last_stable_offset),
        ),
        gauge(
            "kafka_log_logcleanermanager_uncleanable_partitions_count",
            "Replicas that are no longer compacted because they contain a corrupt batch.",
            uncleanable,
        ),
        gauge("ottla_log_damaged_offset", "The offset at which a read found a replica damaged.", damaged),
        gauge("kafka_log_log_size", "Bytes of a replica.", samples(lambda partition: partition.log.size)),
    ]


def _samples(
    partitions: Sequence[Partition], read: Callable[[Partition], int]
) -> Iterator[tuple[Labels, float]]:
    for partition in partitions:
        if not partition.is_offline and not partition.log.is_deleted:
            yield _labels(partition), read(partition)


def _labels(partition: Partition) -> Labels:
    topic, index = partition.topic_partition
    return {"topic": topic, "partition": index}


def _replication_factor(broker: Broker, partition: Partition) -> int:
    """Return the number of replicas, excluding any that a reassignment is adding."""
    state = None if partition.leader is None else broker.image.topics.partition(*partition.topic_partition)
    return 0 if state is None else len(state.replicas) - len(state.adding_replicas)


def _is_at_min_isr(partition: Partition) -> bool:
    return partition.leader is not None and len(partition.leader.isr) == partition.leader.min_isr


def _is_under_min_isr(partition: Partition) -> bool:
    return partition.leader is not None and not partition.leader.has_enough_in_sync_replicas


def _hidden_records(partition: Partition) -> int:
    return 0 if partition.leader is None else partition.high_watermark - partition.last_stable_offset
