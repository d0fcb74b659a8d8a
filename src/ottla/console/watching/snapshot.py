"""A point-in-time view of a cluster, limited to what one user is allowed to see."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from ottla.client.connecting.cluster import Cluster
from ottla.client.dead_letters.reader_entries import WaitReport
from ottla.client.runtime.ports import wall_ms
from ottla.console.watching.groups import GroupTracker
from ottla.overview import disks
from ottla.overview.cluster.diagnosis import diagnose
from ottla.overview.cluster.findings import findings
from ottla.overview.cluster.state import ClusterState
from ottla.overview.explanations.explanation import status_command
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.groups import GroupProgress
from ottla.overview.text import Text
from ottla.overview.tier_findings import tier_findings
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.topic_names import is_internal_state_topic
from ottla.overview.topics import PartitionState, fetch_partition_states


@dataclass(frozen=True)
class Snapshot:
    """The result of one poll of the cluster. Topics and groups are sorted by name."""

    at_ms: int
    cluster: ClusterState
    disks: Sequence[disks.Disk]
    topics: Mapping[str, Sequence[PartitionState]]
    groups: Mapping[str, GroupProgress]
    groups_gap: str = ""
    """The reason why some groups may be missing, if there is one."""
    waits: Sequence[WaitReport] = ()
    """The records that readers have reported being blocked on."""
    stuck_groups: Sequence[str] = ()
    """The groups that are lagging and not advancing, but haven't reported being blocked."""

    @cached_property
    def user_topics(self) -> dict[str, Sequence[PartitionState]]:
        """The topics, excluding internal ones such as `__consumer_offsets`, `_schemas` and changelogs."""
        return {
            name: partitions for name, partitions in self.topics.items() if not is_internal_state_topic(name)
        }

    @property
    def size(self) -> int | None:
        """The total size of all user topics, in bytes."""
        return _sum_of_known([self.size_of(name) for name in self.user_topics])

    @property
    def lag(self) -> int | None:
        """The total lag of all groups, in records."""
        return _sum_of_known([group.lag for group in self.groups.values()])

    def size_of(self, topic: str) -> int | None:
        return _sum_of_known([partition.size for partition in self.topics[topic]])

    @cached_property
    def findings(self) -> list[Finding]:
        """The problems found in the cluster, apart from those in `waits`."""
        problems = findings(self.cluster)
        bootstrap = self.cluster.bootstrap
        for name in self.stuck_groups:
            why = Suggestion(Text("To find out why:"), status_command(bootstrap, "group", name))
            problems.append(
                Finding(Severity.WARNING, Text("The group {name} is not advancing.", name=name), why)
            )
        for name in (name for name, group in self.groups.items() if group.has_lost_jobs):
            why = Suggestion(Text("To find out why:"), status_command(bootstrap, "group", name))
            problem = Text("Jobs were deleted before the share group {name} finished them.", name=name)
            problems.append(Finding(Severity.WARNING, problem, why))
        if self.groups_gap:
            problems.append(Finding(Severity.UNKNOWN, self.groups_gap))
        return problems

    @cached_property
    def readers(self) -> dict[str, dict[str, int | None]]:
        """The groups that read each topic, with their lag on that topic."""
        by_topic_name: dict[str, dict[str, int | None]] = {}
        for name, group in self.groups.items():
            for (topic, _), progress in group.partitions.items():
                lags = by_topic_name.setdefault(topic, {})
                lags[name] = lags.get(name) if progress.lag is None else (lags.get(name) or 0) + progress.lag
        return by_topic_name


async def take_snapshot(cluster: Cluster, tracker: GroupTracker, copies: RemoteCopies) -> Snapshot:
    """Fetch the current state of the cluster. Raises KafkaError."""
    groups = await tracker.poll()  # do this first, because it discovers which brokers are responding
    state = await diagnose(cluster)
    surveyed_disks = state.disk_survey.disks
    topics = await fetch_partition_states(
        cluster, groups.brokers, state.partitions, surveyed_disks, copies if state.has_tiering else None
    )

    by_name = {group.listing.id: group for group in groups.groups}
    return Snapshot(
        at_ms=wall_ms(),
        cluster=replace(
            state, tier_findings=await tier_findings(cluster, groups.brokers, topics, surveyed_disks)
        ),
        disks=surveyed_disks,
        topics=topics,
        groups=by_name,
        groups_gap=groups.gap or "",
        waits=tracker.readers.waits(),
        stuck_groups=[name for name, group in by_name.items() if tracker.is_stuck(group) and not group.waits],
    )


def _sum_of_known(values: Sequence[int | None]) -> int | None:
    """Sum the known values, or return None if every value is unknown."""
    known = [value for value in values if value is not None]
    return None if values and not known else sum(known)
