"""Finds the topics that lose records to the default week of retention."""

from collections.abc import Iterator
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST
from ottla.overview.brokers import Brokers, fetch_leader_offsets
from ottla.overview.cluster.state import ClusterState
from ottla.overview.default_week import fetch_default_week
from ottla.overview.disks import DiskSurvey
from ottla.overview.explanations.explanation import command
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.phrases import join_truncated
from ottla.overview.text import Text
from ottla.protocol.disk_reserve import kept_on_full_disk
from ottla.protocol.ids import TopicPartition

_SMALL_BYTES: Final = 2**19
"""Half the minimum `segment.bytes`. Smaller replicas are spared, so their settings aren't read."""


async def fetch_expiring_topics(cluster: Cluster, state: ClusterState, survey: DiskSurvey) -> list[str]:
    """Return the topics with a partition that is too large to be spared by the default week."""
    replicas = [
        (name, size, disk.is_low_on_space)
        for disk in survey.disks
        for name, size in disk.sizes.items()
        if size > _SMALL_BYTES and name.topic in state.min_isr
    ]
    kept = (await fetch_default_week(cluster, sorted({name.topic for name, _, _ in replicas}))).kept_bytes

    # A slowly growing partition exceeds its limit only until the next retention check. That check leaves it
    # with at least half the limit, and with a log start offset above 0.
    topics: set[str] = set()
    near_limit: set[TopicPartition] = set()
    for name, size, is_disk_full in replicas:
        if name.topic in kept:
            limit = kept_on_full_disk(kept[name.topic]) if is_disk_full else kept[name.topic]
            if size > limit:
                topics.add(name.topic)
            elif size > limit // 2:
                near_limit.add(name)

    if near_limit:
        await cluster.refresh({name.topic for name in near_limit})
        brokers = Brokers(frozenset(state.responding), state.silent_brokers)
        starts = await fetch_leader_offsets(cluster, brokers, near_limit, EARLIEST)
        topics.update(name.topic for name, start in starts.items() if start > 0)
    return sorted(topics)


def unchosen_retention_findings(state: ClusterState) -> Iterator[Finding]:
    if not state.expiring_topics:
        return

    problem = Text(
        "Records older than a week are deleted from {topics}. Nobody chose this retention, and small "
        "partitions keep their records.",
        topics=join_truncated(state.expiring_topics),
    )
    topic = state.expiring_topics[0]
    options = "--set", "retention.ms=7d", "--dry-run", *(("--",) if topic.startswith("-") else ())
    preview = Suggestion(
        Text("Set retention.ms to a duration, or to -1 to keep everything. To preview a week:"),
        ("topics", *command("alter-config", state.bootstrap, *options, topic)),
    )
    yield Finding(Severity.INFO, problem, preview)
