"""Reports the replicas in which a broker has found a damaged batch, and how to repair them."""

from collections.abc import Iterator

from ottla.overview.cluster.state import ClusterState
from ottla.overview.disks import Disk
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition


def damage_findings(state: ClusterState, topic: str | None = None) -> Iterator[Finding]:
    """Yield a finding for each damaged replica, or only for those of `topic`."""
    for disk in state.disk_survey.disks:
        for name, offset in sorted(disk.damaged.items()):
            if name in state.partitions and topic in (None, name.topic):
                problem = Text(
                    "The replica of {partition} on broker {id} is damaged at offset {offset}. Consumers "
                    "can't read past that offset from this broker.",
                    partition=str(name),
                    id=disk.broker,
                    offset=offset,
                )
                yield Finding(Severity.CRITICAL, problem, Suggestion(_repair(state, disk, name)))


def _repair(state: ClusterState, disk: Disk, name: TopicPartition) -> Text:
    """Return the repair. Removing the replica is only safe if another broker holds all of its records."""
    partition = state.partitions[name]
    damaged = {other.broker for other in state.disk_survey.disks if name in other.damaged}
    if set(partition.isr) - damaged:
        return Text(
            "Stop broker {id}, and check that the consumers continue. Then remove {path}, and start the "
            "broker, which copies the partition again.",
            id=disk.broker,
            path=f"{disk.path}/{name}",
        )
    if set(partition.replicas) - damaged:
        return Text("Keep this replica for now. Bring another replica back in sync, and check again.")
    return Text("No intact replica is left. Restore the topic from a backup, or seek past the batch.")
