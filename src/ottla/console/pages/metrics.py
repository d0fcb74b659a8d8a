"""Prometheus metrics for dead letters, blocked readers and consumer lag.

The lag metrics use the same names as kafka_exporter and kafka-lag-exporter.
"""

from collections.abc import Callable, Iterator
from http import HTTPStatus
from typing import Final

from ottla.client.core.dead_letter import group_of
from ottla.client.dead_letters.reader_entries import WaitReport
from ottla.console.pages.dead_letters import COUNTING_S
from ottla.console.request import ConsoleRequest, Page
from ottla.console.watching.snapshot import Snapshot
from ottla.metrics.prometheus import CONTENT_TYPE, Family, Samples, gauge, lines
from ottla.overview.cluster.state import ClusterState
from ottla.overview.dead_letters import Summary
from ottla.overview.groups import PartitionProgress
from ottla.overview.text import Text
from ottla.overview.topics import PartitionState
from ottla.web.errors import unavailable
from ottla.web.messages import Response

_PARTITION_GAUGES: Final[dict[str, tuple[str, Callable[[PartitionState], int | None]]]] = {
    "leader": ("The broker that leads.", lambda state: state.described.leader),
    "replicas": ("Replicas.", lambda state: len(state.described.replicas)),
    "in_sync_replica": ("Replicas in sync.", lambda state: len(state.described.isr)),
    "leader_is_preferred": (
        "1 if the first replica leads.",
        lambda state: int(state.described.leader == state.described.replicas[0]),
    ),
    "under_replicated_partition": (
        "1 if a replica is out of sync.",
        lambda state: int(len(state.described.isr) < len(state.described.replicas)),
    ),
}


async def show_metrics(request: ConsoleRequest) -> Response:
    """Return the metrics.

    The request fails if the cluster is down, because stale values would hide a growing lag.
    """
    snapshot = await request.watcher.snapshot()
    if error := request.watcher.error:
        raise unavailable(
            Text(
                "No broker at {address} is responding. {error}", address=request.cluster.address, error=error
            )
        )

    families = [
        *_families(snapshot),
        *_replicas(snapshot),
        *_backup(snapshot.cluster),
        _waits(snapshot),
        *_dead_letters(await request.watcher.dead_letters.summary(COUNTING_S)),
    ]
    return Response(HTTPStatus.OK, "".join(lines(families)).encode(), CONTENT_TYPE)


def _backup(cluster: ClusterState) -> Iterator[Family]:
    if cluster.backup_error:
        yield gauge("ottla_backup_status_unreadable", "1 while the age of the backup can't be read.", 1)
    if not (status := cluster.backup):
        return

    yield gauge("ottla_backup_age_seconds", "The age of the latest restore point.", status.age_ms / 1000)
    yield gauge("ottla_backup_age_max_seconds", "The age at which it is overdue.", status.age_max_ms / 1000)
    yield gauge("ottla_backup_omissions", "What the restore point may lack.", status.omissions)


def _waits(snapshot: Snapshot) -> Family:
    def labels(report: WaitReport) -> dict[str, str | int]:
        record = report.record
        return {
            "consumer": report.reader,
            "consumergroup": group_of(report.reader),
            "topic": record.partition.topic,
            "partition": record.partition.partition,
            "offset": record.offset,
            "error_class": record.error_class,
        }

    return gauge(
        "ottla_consumer_waiting_since_seconds",
        "When a consumer began a record that it has not finished within its stall timeout.",
        ((labels(report), report.record.since_ms // 1000) for report in snapshot.waits),
    )


def _dead_letters(summary: Summary) -> Iterator[Family]:
    yield gauge(
        "ottla_dead_letters_open",
        "Dead letters that are neither replayed nor discarded.",
        (
            ({"topic": topic, "consumer": reader}, count)
            for topic, counts in summary.counts.items()
            for reader, count in counts.items()
        ),
    )
    yield gauge(
        "ottla_dead_letters_expiry_seconds",
        "When the retention of its topic may delete the oldest open dead letter, in seconds since 1970.",
        (
            ({"topic": topic, "consumer": reader}, expiry_ms // 1000)
            for topic, expiries_ms in sorted(summary.expiries_ms.items())
            for reader, expiry_ms in expiries_ms.items()
        ),
    )
    yield gauge(
        "ottla_dead_letters_uncounted_topics",
        "Topics whose dead letters could not be read, for example without the ACL Read.",
        len(summary.unread),
    )


def _families(snapshot: Snapshot) -> Iterator[Family]:
    groups = snapshot.groups
    yield gauge(
        "kafka_consumergroup_lag",
        "Records that the group has not processed.",
        _group_samples(
            snapshot, "consumergroup", lambda progress: None if progress.may_be_marker else progress.lag
        ),
    )
    yield gauge(
        "kafka_consumergroup_current_offset",
        "The committed offset of the group.",
        _group_samples(snapshot, "consumergroup", lambda progress: progress.committed),
    )
    yield gauge(
        "kafka_consumergroup_group_lag_seconds",
        "The age of the first record that the group has not processed.",
        _group_samples(
            snapshot,
            "group",
            lambda progress: None if progress.behind_ms is None else progress.behind_ms / 1000,
        ),
    )
    yield gauge(
        "kafka_consumergroup_members",
        "Members of the group.",
        (
            ({"consumergroup": name}, len(group.members))
            for name, group in groups.items()
            if group.members is not None
        ),
    )
    yield gauge(
        "kafka_topic_partition_current_offset",
        "The offset of the next record.",
        _partition_samples(snapshot, lambda partition: partition.end),
    )
    yield gauge(
        "kafka_topic_partition_oldest_offset",
        "The offset of the oldest record.",
        _partition_samples(snapshot, lambda partition: partition.start),
    )
    yield gauge(
        "ottla_console_groups_complete",
        "1 if all coordinators have listed their groups.",
        int(not snapshot.groups_gap),
    )


def _replicas(snapshot: Snapshot) -> Iterator[Family]:
    brokers = [node for node in snapshot.cluster.brokers if not node.is_fenced]
    yield gauge("kafka_brokers", "Brokers that are not fenced.", len(brokers))
    yield gauge(
        "kafka_broker_info", "Always 1.", (({"address": node.address, "id": node.id}, 1) for node in brokers)
    )
    yield gauge(
        "kafka_topic_partitions",
        "Partitions of the topic.",
        (({"topic": topic}, len(partitions)) for topic, partitions in snapshot.topics.items()),
    )
    for name, (text, read) in _PARTITION_GAUGES.items():
        yield gauge(f"kafka_topic_partition_{name}", text, _partition_samples(snapshot, read))


def _group_samples(
    snapshot: Snapshot, label: str, read: Callable[[PartitionProgress], float | None]
) -> Samples:
    """Yield a sample for each group and partition. Abandoned ones are omitted, so that their alerts end."""
    for name, group in snapshot.groups.items():
        for (topic, partition), progress in group.partitions.items():
            is_abandoned = group.is_abandoned or topic in group.abandoned_topics
            if not is_abandoned and (value := read(progress)) is not None:
                yield {label: name, "topic": topic, "partition": partition}, value


def _partition_samples(snapshot: Snapshot, read: Callable[[PartitionState], int | None]) -> Samples:
    for topic, partitions in snapshot.topics.items():
        for partition in partitions:
            if (value := read(partition)) is not None:
                yield {"topic": topic, "partition": partition.topic_partition.partition}, value


PAGES: Final = [Page("GET", "/metrics", show_metrics)]
