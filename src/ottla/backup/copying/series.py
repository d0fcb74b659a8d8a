"""Adds restore points to a series.

Each attempt catches up with the cluster, reads a cut, copies up to that cut, and finds its recovery line.
"""

import asyncio
from collections.abc import Iterator
from math import inf
from typing import Final

from ottla.backup.copying.clocks import Clocks
from ottla.backup.copying.credentials import Credentials
from ottla.backup.copying.cut import Stage, read_cut, topic_stages
from ottla.backup.copying.leaders import Leaders, no_leader_error
from ottla.backup.copying.log_copier import LogCopier
from ottla.backup.copying.metadata import ClusterMetadata
from ottla.backup.copying.recovery_line import markers_to_roll_back
from ottla.backup.copying.series_history import SeriesHistory, describe_holes, find_holes
from ottla.backup.copying.series_writer import SeriesWriter
from ottla.backup.copying.transactions import Window
from ottla.backup.errors import BackupError, DamagedObject, UnstableCluster
from ottla.backup.mirror.mirror import Mirror
from ottla.backup.progress import ProgressCallback
from ottla.backup.repository.manifest import Manifest, RestorePoint
from ottla.backup.repository.repository import Repository
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import NO_LEADER, ClusterView
from ottla.client.core.consumer.protocol import by_topic
from ottla.overview.cluster.backup_status import STATUS_PARTITION
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, is_internal
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.tiering.spans import Span

_CAUGHT_UP_S: Final = 1.0
"""The backup counts as caught up once it can copy all new records within this time."""
_METADATA_SHARE: Final = 0.1
"""The fraction of its time that the backup may spend describing a large cluster's configuration."""
_METADATA_AGE_MAX_S: Final = 60.0
_SAMPLING_MIN_S: Final = 0.02
_SAMPLING_MAX_S: Final = 1.0
_NEVER_COPIED: Final = {STATUS_PARTITION.topic, REMOTE_LOG_METADATA_TOPIC}
"""Topics that are never backed up. A restore writes its own remote log metadata, based on the segments in the
mirror."""


class Series:
    """Appends restore points to a series, starting after its last manifest."""

    def __init__(
        self,
        cluster: Cluster,
        credentials: Credentials,
        clocks: Clocks,
        repository: Repository,
        last: Manifest,
        *,
        excluded: frozenset[str],
        mirror: Mirror | None,
        is_only_series: bool,
        excess_bytes_min: int,
    ) -> None:
        self.manifest = last
        self._cluster = cluster
        self._repository = repository
        self._cluster_id = repository.cluster_id
        self._credentials = credentials
        self._clocks = clocks
        self._excluded = excluded
        # Use separate connections, so that a new base's large responses don't delay the previous series.
        self._leaders = Leaders(cluster, connection_name=f"series-{last.series % 2}")
        self._writer = SeriesWriter(repository, last)
        self._history = (
            None
            if mirror is None
            else SeriesHistory(mirror, self._leaders, repository, last, is_only_series=is_only_series)
        )
        self._holes_without_mirror: dict[int, list[Span]] | None = None
        """Holes in the history that earlier runs found. The holes can't change during a run that doesn't use
        the mirror."""
        self._copier = LogCopier(self._leaders, self._writer, clocks, self._history, excess_bytes_min)
        self._metadata = ClusterMetadata(cluster)
        self._metadata_topics: dict[str, bytes] = {}
        self._metadata_due_s = -inf
        self._busy: set[TopicPartition] = set()
        self._sampling_s = _SAMPLING_MIN_S

    async def add_point(self, progress: ProgressCallback, warnings: list[str]) -> None:
        """Make one attempt to add a restore point. Retry after UnstableCluster or a client error."""
        if self._history is None and self._holes_without_mirror is None:
            self._holes_without_mirror = await self._load_holes()

        await self._clocks.refresh()
        await self._catch_up(progress)
        copies = dict(self.manifest.copies())
        offline = [partition for partition in copies if self._leaders.view.leader(partition) == NO_LEADER]
        online = [partition for partition in copies if self._leaders.view.leader(partition) != NO_LEADER]
        self._check_may_lag(offline)

        window = Window(self.manifest)
        stages = topic_stages(self.manifest, self._metadata.compacted)
        cut = await read_cut(self._leaders, online, stages, self._busy, self._sampling_s)
        time_ms = self._clocks.now_ms()
        await self._leaders.confirm()
        await self._copier.copy(cut.ends, window)
        self._check_may_lag(offline)  # the states just copied may involve them
        if topic_stages(self.manifest, self._metadata.compacted) != stages:
            raise UnstableCluster("A compacted topic is receiving its first records.")

        # Our registry writes in transactions, but a record that uses a schema doesn't show that dependency.
        # Keep every schema, because an unused one is harmless.
        revocable = [
            marker for marker in window.markers if stages[marker.partition.topic] is not Stage.SCHEMAS
        ]
        markers = markers_to_roll_back(revocable, window.commits, cut.samples)
        busy = {marker.partition for marker in window.markers} | {
            commit.partition for commit in window.commits
        }
        if markers is None:
            self._busy |= busy
            self._sampling_s = min(2 * self._sampling_s, _SAMPLING_MAX_S)
            raise UnstableCluster(
                "A transactional producer was committing every time the backup read the offsets. Check "
                "that all partitions have enough in-sync replicas, and run the backup close to the brokers."
            )
        self._busy = busy
        self._sampling_s = max(0.8 * self._sampling_s, _SAMPLING_MIN_S)

        point = RestorePoint(
            brokers=sorted(
                {broker for copy in copies.values() for broker in copy.replicas}.union(
                    self._leaders.view.nodes
                )
            ),
            metadata=[encode_metadata_record(record, 0) for record in self._metadata.records],
            omissions=[*self._omissions(offline), *warnings],
            position_ends={copies[partition].id: offset for partition, offset in cut.positions.items()},
            rolled_back={},
            excluded=sorted(self._excluded),
            raised_ends={
                copy.id: copy.position_max
                for copy in map(copies.__getitem__, offline)
                if copy.position_max > copy.end_offset
            },
        )
        for partition, offset in sorted((marker.partition, marker.offset) for marker in markers):
            point.rolled_back.setdefault(copies[partition].id, []).append(offset)
        for partition in online:
            copies[partition].may_lack_commit = False

        await self._writer.write_point(point, time_ms)
        self._clocks.last_point_ms = self.manifest.point_ms

    def close(self) -> None:
        self._writer.close()
        if self._history:
            self._history.close()

    async def _load_holes(self) -> dict[int, list[Span]]:
        try:
            return find_holes(self.manifest, await self._repository.history(self.manifest))
        except DamagedObject:
            return {}  # keep going: each restore point still warns that its history is unchecked

    def _check_may_lag(self, offline: list[TopicPartition]) -> None:
        """Raise UnstableCluster unless a restore point can use these partitions' stale copies.

        Transactions stay atomic as long as no transaction has touched these partitions since they were last
        copied. A base needs an up-to-date copy of every partition, because it replaces the series that holds
        their records.
        """
        for partition in offline:
            copy = self.manifest.copy_of(partition)
            has_transactions = copy.may_lack_commit or copy.open_transactions
            if (
                has_transactions
                or partition.topic == TRANSACTION_STATE_TOPIC
                or not self.manifest.point_count
            ):
                raise no_leader_error(partition)

    def _omissions(self, offline: list[TopicPartition]) -> list[str]:
        leaderless = [
            f"The backup is missing the newest records of the topic {topic}. These partitions have no "
            f"leader: {', '.join(map(str, indexes))}."
            for topic, indexes in by_topic(offline).items()
        ]
        warnings = filter(None, [self._clocks.problem, self.manifest.damage])
        return [*self._metadata.omissions, *leaderless, *self._history_omissions(), *warnings]

    def _history_omissions(self) -> Iterator[str]:
        if self._history:
            yield from self._history.omissions()
        elif any(copy.has_history for _, copy in self.manifest.copies()):
            yield (
                "The history is in a mirror that this run can't check. Add --tier and --mirror, or copy all "
                "history into the backup with --new-base."
            )
            yield from describe_holes(self.manifest, self._holes_without_mirror or {})

    async def _catch_up(self, progress: ProgressCallback) -> None:
        """Copy in rounds, until a round is either quick or not much quicker than the previous one."""
        loop = asyncio.get_running_loop()
        previous_s = inf
        while True:
            await self._leaders.refresh()
            self._check_identity()
            await self._leaders.confirm()  # a stale view would make the backup forget new topics
            await self._refresh_metadata()

            began_s = loop.time()
            await self._copier.catch_up(self._metadata, progress)
            duration_s = loop.time() - began_s
            if not _CAUGHT_UP_S < duration_s < 0.9 * previous_s:
                return
            previous_s = duration_s

    async def _refresh_metadata(self) -> None:
        """Re-read the metadata if the topics have changed or a refresh is due."""
        loop = asyncio.get_running_loop()
        topics = {name: topic.id for name, topic in self._leaders.view.topics.items()}
        if topics != self._metadata_topics or loop.time() >= self._metadata_due_s:
            began_s = loop.time()
            metadata = ClusterMetadata(self._cluster)
            await metadata.read(topics, self._excluded | _NEVER_COPIED, self._credentials)
            self._metadata = metadata
            self._metadata_topics = topics
            self._metadata_due_s = began_s + min(
                (loop.time() - began_s) / _METADATA_SHARE, _METADATA_AGE_MAX_S
            )

    def _check_identity(self) -> None:
        """Check that this is still the same cluster.

        The cluster id isn't enough, because containerized clusters often share a default id.
        """
        view = self._leaders.view
        copied_topics = self.manifest.topics
        has_lost_all_topics = any(map(is_internal, copied_topics)) and not any(
            view.topic_id(name) == topic.id for name, topic in copied_topics.items()
        )

        check_cluster_id(view, self._cluster_id)
        if has_lost_all_topics:
            raise UnstableCluster(
                "None of the topics in the backup were found in the cluster. If the cluster lost its "
                "disks, restore it. If it is a different cluster with the same id, choose a new URL."
            )


def check_cluster_id(view: ClusterView, backup_of: str) -> None:
    """Raise BackupError unless the brokers belong to the cluster whose backup is stored at the URL."""
    if view.cluster_id != backup_of:
        raise BackupError(
            f"The URL contains a backup of cluster {backup_of}, but this is cluster {view.cluster_id}. "
            "Choose a new URL. A restored cluster also needs a new URL."
        )
