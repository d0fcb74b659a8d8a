"""Restores the log directories of nodes. They are ordinary directories, on which Apache Kafka starts too."""

from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import replace
from itertools import cycle
from typing import Final, NamedTuple

from ottla.backup.errors import BackupError
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batches import restored_batches
from ottla.backup.restoring.new_cluster import BROKER_EPOCH, NewCluster
from ottla.backup.restoring.replica import RestoredReplica
from ottla.client.runtime.ports import current_ports, wall_ms
from ottla.host.ports import Disk
from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.checkpoints import (
    HIGH_WATERMARKS,
    LOG_STARTS,
    RECOVERY_POINTS,
    offsets_text,
    write_clean_shutdown,
)
from ottla.server.core.metadata.snapshot import records_of
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.first_start.formatting import format_node, node_to_format
from ottla.server.node.storage.directory_locks import LOCK_FILE
from ottla.server.node.storage.formatter import RESTORING_FILE, FormatOptions, check_format_options
from ottla.server.node.storage.meta_properties import META_PROPERTIES_FILE
from ottla.server.runtime.partitions.closing import close_logs

_HARMLESS_NAMES: Final = {LOCK_FILE, "lost+found"}


class NodeToRestore(NamedTuple):
    """A node of the new cluster."""

    config: NodeConfig
    disk: Disk
    quorum: FormatOptions = FormatOptions(cluster_id="")
    """The options of `kafka-storage format` that describe a dynamic quorum."""

    @property
    def directories(self) -> list[str]:
        return sorted({*self.config.log_dirs, self.config.metadata_log_dir})


async def restore_nodes(
    repository: Repository,
    cluster: NewCluster,
    nodes: Sequence[NodeToRestore],
    progress: ProgressCallback = no_progress,
) -> None:
    """Fill and format the empty directories of some or all nodes of a cluster.

    After an interruption, no node starts on the directories, and the restore can be repeated.
    Raises BackupError, StorageError and OSError.
    """
    check_nodes(cluster, nodes)
    for node in nodes:
        for directory in node.directories:
            _claim(node.disk, directory)
    replicas = [_replicas(node, cluster) for node in nodes]
    partitions = {partition for of_node in replicas for partition in of_node}
    async with aclosing(restored_batches(repository, cluster.manifest, partitions, progress)) as runs:
        async for partition, batches in runs:
            for of_node in replicas:
                if partition in of_node:
                    of_node[partition].append(batches)
    for node, of_node in zip(nodes, replicas, strict=True):
        for directory in node.config.log_dirs if "broker" in node.config.roles else ():
            await _close(
                node.disk,
                directory,
                [replica for replica in of_node.values() if replica.log_dir == directory],
            )
    for node in nodes:
        _format(node, cluster)


def check_nodes(cluster: NewCluster, nodes: Sequence[NodeToRestore]) -> None:
    """Raise BackupError or StorageError if a node can't be restored. Changes nothing."""
    for node in nodes:
        _check(node, cluster)
        check_format_options(node_to_format(node.config), node.quorum, current_ports().entropy)


def _format(node: NodeToRestore, cluster: NewCluster) -> None:
    options = replace(node.quorum, cluster_id=cluster.id, restored=list(records_of(cluster.image)))
    format_node(node.config, options, node.disk, current_ports().entropy, wall_ms(), lambda line: None)
    for directory in node.directories:
        node.disk.remove(f"{directory}/{RESTORING_FILE}")
        node.disk.sync_dir(directory)


def _check(node: NodeToRestore, cluster: NewCluster) -> None:
    if ("broker" in node.config.roles) != (node.config.node_id in cluster.brokers):
        raise BackupError(
            f"The roles of node {node.config.node_id} don't fit the brokers "
            f"{','.join(map(str, cluster.brokers))}. Name all brokers of the new cluster with --brokers."
        )
    is_dynamic = "controller" in node.config.roles and not node.config.voters
    if is_dynamic and not (
        node.quorum.standalone or node.quorum.initial_controllers or node.quorum.no_initial_controllers
    ):
        raise BackupError(
            "A controller of a dynamic quorum needs --standalone, --initial-controllers or "
            "--no-initial-controllers."
        )
    for directory in node.directories:
        names = set(node.disk.list(directory) if node.disk.exists(directory) else ()) - _HARMLESS_NAMES
        is_interrupted = RESTORING_FILE in names and META_PROPERTIES_FILE not in names
        if names and not is_interrupted:
            raise BackupError(
                f"{directory} is not empty, and a restore overwrites nothing. Choose an empty directory."
            )


def _claim(disk: Disk, directory: str) -> None:
    """Mark a directory as being restored, and remove what an interrupted restore has left."""
    disk.make_dir(directory)
    disk.open(f"{directory}/{RESTORING_FILE}").close()
    disk.sync_dir(directory)
    for name in sorted(set(disk.list(directory)) - {RESTORING_FILE, *_HARMLESS_NAMES}):
        path = f"{directory}/{name}"
        (disk.remove_tree if disk.is_dir(path) else disk.remove)(path)


def _replicas(node: NodeToRestore, cluster: NewCluster) -> dict[TopicPartition, RestoredReplica]:
    log_dirs = cycle(node.config.log_dirs)
    return {
        partition: RestoredReplica(cluster, partition, node.disk, next(log_dirs))
        for partition, copy in cluster.manifest.copies()
        if node.config.node_id in cluster.replicas(copy)
    }


async def _close(disk: Disk, directory: str, replicas: list[RestoredReplica]) -> None:
    """Leave a log directory as a clean shutdown does."""
    logs = [replica.finish() for replica in replicas]
    await close_logs(logs)
    starts = {log.partition: log.log_start_offset for log in logs}
    ends = {log.partition: log.log_end_offset for log in logs}
    for name, offsets in ((LOG_STARTS, starts), (RECOVERY_POINTS, ends), (HIGH_WATERMARKS, ends)):
        disk.replace(f"{directory}/{name}", offsets_text(offsets))
    write_clean_shutdown(disk, directory, BROKER_EPOCH)
