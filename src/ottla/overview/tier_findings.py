"""Reports tiered storage problems: unreadable history, lagging uploads, and disks that will fill up."""

from collections.abc import Iterable, Mapping, Sequence

from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.ports import wall_ms
from ottla.overview.brokers import Brokers, fetch_leader_offsets, probe_brokers
from ottla.overview.cluster.state import ClusterState
from ottla.overview.disks import Disk, fetch_disks
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.phrases import format_duration, join_truncated, joined
from ottla.overview.text import Text
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.tiering.tiers import STALLED_MS
from ottla.overview.topics import PartitionState, fetch_partition_states
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import is_restored


async def fetch_tier_findings(cluster: Cluster, state: ClusterState, copies: RemoteCopies) -> list[Finding]:
    """Fetch the topics and disks that `tier_findings` needs, and return its result."""
    if not state.has_tiering:
        return []
    brokers = await probe_brokers(cluster)
    disks = await fetch_disks(cluster, brokers.responding)
    topics = await fetch_partition_states(cluster, brokers, state.partitions, disks, copies)
    return await tier_findings(cluster, brokers, topics, disks)


async def tier_findings(
    cluster: Cluster, brokers: Brokers, topics: Mapping[str, Sequence[PartitionState]], disks: Iterable[Disk]
) -> list[Finding]:
    """Return any problems with tiered partitions."""
    found = _unreadable_history(topics), await upload_lag_findings(cluster, brokers, topics, disks)
    return [finding for finding in found if finding]


def _unreadable_history(topics: Mapping[str, Sequence[PartitionState]]) -> Finding | None:
    partitions = (partition for topic_partitions in topics.values() for partition in topic_partitions)
    names = [
        partition.topic_partition
        for partition in partitions
        if partition.tier and partition.tier.is_unreadable
    ]
    if not names:
        return None
    what = Text("History in tiered storage is unreadable for {partitions}.", partitions=join_truncated(names))
    return Finding(Severity.CRITICAL, what, Suggestion(Text("Check the leaders' logs for the cause.")))


async def upload_lag_findings(
    cluster: Cluster, brokers: Brokers, topics: Mapping[str, Sequence[PartitionState]], disks: Iterable[Disk]
) -> Finding | None:
    """Return one finding for all partitions whose uploads are behind or can't be checked, or None."""
    partitions = {
        partition.topic_partition: partition
        for topic_partitions in topics.values()
        for partition in topic_partitions
    }
    late = {
        name: partition
        for name, partition in partitions.items()
        if partition.tier and partition.tier.is_behind
    }
    if not late:
        unknown = [
            name for name, partition in partitions.items() if partition.tier and partition.tier.size is None
        ]
        return _unknown_uploads(unknown) if unknown else None

    recent = await fetch_leader_offsets(cluster, brokers, late, wall_ms() - STALLED_MS)
    rates = {name: _bytes_from(late[name], offset) / STALLED_MS for name, offset in recent.items()}
    what = Text("Uploads to tiered storage are behind for {partitions}.", partitions=join_truncated(late))
    advice = Text("Segments stay on the disks until they are copied. Check the leaders' logs for the cause.")
    if is_restored(cluster.view.cluster_id):
        advice = joined(advice, Text("A restored cluster uploads only after `ottla backup hand-over`."))
    return Finding(Severity.WARNING, joined(what, *forecast_full_disk(disks, rates)), Suggestion(advice))


def _unknown_uploads(partitions: Sequence[TopicPartition]) -> Finding:
    what = Text(
        "Can't tell whether tiered storage is keeping up with {partitions}.",
        partitions=join_truncated(partitions),
    )
    advice = Text("The topic __remote_log_metadata must be available, and you need permission to read it.")
    return Finding(Severity.INFO, what, Suggestion(advice))


def forecast_full_disk(disks: Iterable[Disk], bytes_per_ms: Mapping[TopicPartition, float]) -> list[Text]:
    """Predict which disk these partitions will fill first.

    Return a list with one sentence, or an empty list if no disk will fill up.
    """
    lifetimes = [
        (disk.usable_bytes / rate, disk.broker, disk.path)
        for disk in disks
        if disk.usable_bytes is not None and (rate := sum(bytes_per_ms.get(name, 0) for name in disk.sizes))
    ]
    if not lifetimes:
        return []

    left_ms, broker, path = min(lifetimes)
    text = Text(
        "Without uploads, they will fill the disk for {path} on broker {id} in about {time}.",
        path=path,
        id=broker,
        time=format_duration(int(left_ms)),
    )
    return [text]


def _bytes_from(partition: PartitionState, offset: int) -> float:
    """Estimate the bytes from `offset` to the log end, using the average size of the local records."""
    start = partition.tier.local_start if partition.tier else None
    if offset < 0 or start is None or partition.end is None or partition.end <= max(start, offset):
        return 0
    return (partition.size or 0) * (partition.end - offset) / (partition.end - start)
