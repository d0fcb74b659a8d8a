"""Completes a failover: makes the restored cluster the mirror's owner, and stops the old backup."""

import os

from ottla.backup.errors import BackupError, IncompleteBackup
from ottla.backup.mirror.claims import CLAIMS
from ottla.backup.mirror.cluster_catalog import ClusterCatalog
from ottla.backup.mirror.stores import delete_all, keys_of, mirror_owner, segment_keys, top_names
from ottla.backup.repository.points import last_manifests
from ottla.backup.repository.repository import Repository
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.cluster_view import NO_LEADER, ClusterView
from ottla.host.ports import ObjectStore
from ottla.overview.brokers import call_each
from ottla.overview.cluster.backup_status import STATUS_PARTITION, fetch_backup_status
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.uuid import format_uuid, is_restored
from ottla.server.config.tiering import URL
from ottla.server.core.tiering.layout import OWNER
from ottla.server.runtime.tiering.objects import as_single_part, read_owner


class HandOver:
    """Hands the old backup and mirror over to a restored cluster.

    Call `check` first, and then `run` or `erase`. All three are safe to repeat, and may raise KafkaError.
    """

    def __init__(self, cluster: Cluster, backup: Repository | None, mirror: ObjectStore | None) -> None:
        """Prepare a hand-over to the restored `cluster`.

        Either store may be None, since the original cluster may have had no mirror, or lost its backup.
        """
        self._cluster = cluster
        self._backup = backup
        self._mirror = mirror
        self.cluster_id = ""

    async def check(self, *, erases: bool = False) -> None:
        """Raise BackupError unless the cluster was restored from these stores. This is read-only.

        If `erases` is true, the cluster must also have a complete backup of its own. IncompleteBackup is
        raised only if all the other checks pass.
        """
        view = await self._cluster.refresh(None)
        self.cluster_id = view.cluster_id or ""
        if not is_restored(self.cluster_id):
            raise BackupError(
                f"The cluster {self.cluster_id} was not restored. Specify a broker in the new cluster."
            )

        topics = {name: topic.id for name, topic in view.topics.items()}
        is_done = True
        if self._backup and await self._backup.successor() != self.cluster_id:
            is_done = False
            await self._check_backup(self._backup, set(topics.values()))
        if self._mirror and await read_owner(self._mirror) != self.cluster_id:
            is_done = False
            await self._check_mirror(
                self._mirror, {f"{name}-{format_uuid(id_)}" for name, id_ in topics.items()}
            )

        if erases and not is_done:
            raise BackupError(
                "The stores have not been handed over yet. Run the command without --erase first."
            )
        if erases:
            await self._check_new_backup(view)

    async def run(self) -> None:
        if self._backup:
            await self._backup.set_successor(self.cluster_id)
        if self._mirror and await read_owner(self._mirror) != self.cluster_id:
            await self._mirror.put(OWNER, as_single_part(self.cluster_id.encode()))

    async def erase(self) -> None:
        """Delete every series in the old backup, and any remote segments that the cluster doesn't list."""
        if self._mirror:
            keys = await segment_keys(self._mirror)  # list first: a segment is catalogued before upload
            catalog = ClusterCatalog(self._cluster)
            await catalog.catch_up()
            if keys and not catalog.partition_count:
                raise BackupError(
                    f"The topic {REMOTE_LOG_METADATA_TOPIC} does not exist in the cluster. Nothing was "
                    "erased."
                )
            await delete_all(self._mirror, keys - {key for copy in catalog.copies() for key in keys_of(copy)})

        if self._backup:
            for series in await self._backup.series():
                await self._backup.delete(series)

    async def _check_new_backup(self, view: ClusterView) -> None:
        """Check that the restored cluster has a recent, complete backup of its own.

        The status topic is never restored, so any status must come from the new cluster's backup.
        """
        status = None
        if view.partitions_of(STATUS_PARTITION.topic):
            leader = view.leader(STATUS_PARTITION)
            status = await fetch_backup_status(self._cluster, None if leader == NO_LEADER else leader)

        if status is None:
            raise BackupError(
                "The old backup is still needed: no restore point was found for the new cluster. Start a "
                "backup of the new cluster. If you use ACLs, the backup needs permission to write to the "
                f"topic {STATUS_PARTITION.topic}, and you need permission to read it."
            )
        if status.age_ms > status.age_max_ms:
            raise BackupError(
                "The old backup is still needed: the new cluster's next restore point is overdue. Check "
                "that its backup is running."
            )
        if status.omissions:
            raise IncompleteBackup(
                "The latest restore point of the new cluster is incomplete, and the old stores may have "
                "the only copy of the missing data. Run `ottla backup list` with the new URL to see what "
                "is missing."
            )

    async def _check_backup(self, backup: Repository, topic_ids: set[bytes]) -> None:
        if successor := await backup.successor():
            raise _handed_over_error("backup", successor)

        copied = {topic.id async for last in last_manifests(backup) for topic in last.topics.values()}
        if backup.cluster_id == self.cluster_id or (copied and not copied & topic_ids):
            raise BackupError(
                f"The cluster was not restored from the backup of {backup.cluster_id}. Specify the old "
                "backup."
            )

    async def _check_mirror(self, mirror: ObjectStore, topic_directories: set[str]) -> None:
        owner = await read_owner(mirror)
        if owner and is_restored(owner):
            raise _handed_over_error("mirror", owner)

        names = set(await top_names(mirror)) - {OWNER, CLAIMS}
        if not owner:
            is_accepted = not names or owner == ""  # an interrupted hand-over left it empty
        elif self._backup:
            is_accepted = owner == mirror_owner(self._backup.cluster_id)
        else:
            is_old_mirror = owner.startswith(mirror_owner("")) and owner != mirror_owner(self.cluster_id)
            is_accepted = is_old_mirror and (not names or bool(names & topic_directories))

        if not is_accepted:
            raise BackupError(
                "The store is neither empty nor the mirror that this cluster was restored with: its owner is "
                f"{owner or 'not named'}. Nothing was changed."
            )


async def store_warnings(cluster: Cluster, mirror_url: str) -> list[str]:
    """Return a warning for each broker whose tiered storage URL differs from the mirror's.

    A mismatch isn't an error, because machines can mount the same share at different paths. Brokers that
    don't respond or don't reveal their URL are skipped.
    """
    brokers = [ConfigResource(ConfigResourceType.BROKER, str(node)) for node in sorted(cluster.view.nodes)]
    results = await call_each(cluster, (describe_configs([broker], names=[URL]) for broker in brokers))
    return [
        f"Broker {broker.name} is configured with {URL}={entry.value}. Unless that is the same store as "
        f"{mirror_url}, the broker won't upload anything and may be missing history. Correct either "
        "--mirror or that setting."
        for described in filter(None, results)
        for broker, entries in described.items()
        for entry in entries
        if entry.value and _normalize_url(entry.value) != _normalize_url(mirror_url)
    ]


def _normalize_url(url: str) -> str:
    return url.rstrip("/") if url.startswith("s3://") else os.path.realpath(url.removeprefix("file://"))


def _handed_over_error(store: str, successor: str) -> BackupError:
    return BackupError(
        f"The {store} was already handed over to the cluster {successor}, which may have deleted history "
        "since then. To replace that cluster, stop it permanently, empty the `owner` object in the mirror, "
        "delete the `owner` object in the backup, and run this command again."
    )
