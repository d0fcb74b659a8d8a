"""Restores nodes' log directories in the standard format, so that Apache Kafka can use them too."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import cycle
from pathlib import PurePosixPath
from typing import Final

from ottla.backup.errors import BackupError
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batch_loader import fill
from ottla.backup.restoring.new_cluster import BROKER_EPOCH, NewCluster
from ottla.backup.restoring.node import RETIRED_STAGING, STAGING, NodeToRestore, list_directory, remove
from ottla.backup.restoring.remote_metadata import metadata_logs
from ottla.backup.restoring.replica import append_new, create_replica, finish_replica
from ottla.backup.restoring.space import check_space
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.client.runtime.ports import current_ports, wall_ms
from ottla.host.ports import Disk
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.server.core.log.files.checkpoints import (
    HIGH_WATERMARKS,
    LOG_STARTS,
    RECOVERY_POINTS,
    encode_offsets,
    write_clean_shutdown,
)
from ottla.server.core.log.files.segment_files import LOG
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.metadata.snapshot import records_of
from ottla.server.node.first_start.formatting import format_node, node_to_format
from ottla.server.node.storage.directory_locks import LOCK_FILE
from ottla.server.node.storage.formatter import RESTORING_FILE, check_format_options
from ottla.server.node.storage.log_directories import METADATA_PARTITION_DIRECTORY, StorageError
from ottla.server.node.storage.meta_properties import META_PROPERTIES_FILE
from ottla.server.runtime.partitions.closing import close_logs

_HARMLESS_NAMES: Final = {LOCK_FILE, "lost+found", ".DS_Store"}
"""Entries that don't count as data. The macOS Finder creates `.DS_Store` in any directory that it
displays."""


async def restore_nodes(
    repository: Repository | None,
    cluster: NewCluster,
    nodes: Sequence[NodeToRestore],
    progress: ProgressCallback = no_progress,
) -> None:
    """Fill and format the directories for some or all of a cluster's nodes.

    The directories must be empty or belong to a standby. `repository` isn't needed if the nodes already hold
    the restore point. If the restore is interrupted, nodes won't start from these directories. You can call
    this again to resume, even with a different restore point, as long as the node hasn't been started.

    Raises KafkaError, StorageError or OSError.
    """
    stages = await check_restore(repository, cluster, nodes)
    for stage in stages:
        claim(stage)
        # If the node already holds the restore point, delete unfinished logs in case the disk is full.
        await stage.open(keeps_unfinished=bool(stage.promotion_problem(cluster)))

    if lacking := [stage for stage in stages if stage.promotion_problem(cluster)]:
        await fill(
            _require_repository(repository, lacking[0].promotion_problem(cluster)), cluster, lacking, progress
        )

    for stage in stages:
        if "broker" in stage.node.config.roles:
            await _finish_logs(stage, cluster)
    for node in nodes:
        _format(node, cluster)


async def check_restore(
    repository: Repository | None, cluster: NewCluster, nodes: Sequence[NodeToRestore]
) -> list[StagedLogs]:
    """Run the checks for `restore_nodes` without changing anything. Return the unopened staged logs."""
    check_nodes(cluster, nodes)
    stages = [StagedLogs(node) for node in nodes]
    if lacking := [stage for stage in stages if stage.promotion_problem(cluster)]:
        repository = _require_repository(repository, lacking[0].promotion_problem(cluster))
        check_backup(repository, stages)
        await check_space(repository, cluster, lacking)
    return stages


def check_nodes(cluster: NewCluster, nodes: Sequence[NodeToRestore], *, is_standby: bool = False) -> None:
    """Raise BackupError or StorageError unless the configurations and directories allow a restore."""
    for node in nodes:
        _check_directories(node, is_standby=is_standby)
        if ("broker" in node.config.roles) != (node.config.node_id in cluster.brokers):
            raise BackupError(
                f"The roles of node {node.config.node_id} don't match the brokers "
                f"{','.join(map(str, cluster.brokers))}. List all brokers of the new cluster with --brokers."
            )
        if not is_standby:
            _check_quorum(node)


def check_backup(repository: Repository, stages: Sequence[StagedLogs]) -> None:
    """Raise BackupError if any node has staged logs from a different cluster."""
    for stage in stages:
        if (staged_id := stage.checkpoint.cluster_id) not in ("", repository.cluster_id):
            raise BackupError(
                f"{stage.node.config.metadata_log_dir} contains a restore of the cluster {staged_id}, but "
                f"the URL contains the backup of {repository.cluster_id}. Check the URL, or empty the "
                "directories."
            )


def claim(stage: StagedLogs) -> None:
    """Mark a node's directories as being restored, and undo any earlier promotion's formatting."""
    disk = stage.node.disk
    for directory in stage.node.directories:
        disk.make_dir(directory)
        disk.open(f"{directory}/{RESTORING_FILE}").close()
        disk.sync_dir(directory)
        disk.remove(f"{directory}/{META_PROPERTIES_FILE}")
        if disk.exists(f"{directory}/{RETIRED_STAGING}"):
            disk.rename(f"{directory}/{RETIRED_STAGING}", f"{directory}/{STAGING}")
        disk.make_dir(f"{directory}/{STAGING}")
        for path in (directory, str(PurePosixPath(directory).parent)):
            disk.sync_dir(path)

    stage.undo_promotion()
    for directory in stage.node.directories:
        for name in sorted(set(disk.list(directory)) - {RESTORING_FILE, STAGING, *_HARMLESS_NAMES}):
            remove(disk, f"{directory}/{name}")


def require_claim(node: NodeToRestore) -> None:
    """Raise StorageError if a directory has lost the marker file that `claim` created.

    A promotion needs this file.
    """
    for directory in node.directories:
        if not node.disk.exists(f"{directory}/{RESTORING_FILE}"):
            raise StorageError(f"{directory} was emptied or unmounted. Check its disk, and start again.")


def _require_repository(repository: Repository | None, lack: str) -> Repository:
    if repository is None:
        raise BackupError(f"{lack} Choose another point, or add the URL of the backup.")
    return repository


async def _finish_logs(stage: StagedLogs, cluster: NewCluster) -> None:
    disk = stage.node.disk
    config = stage.node.config
    log_dirs = cycle(config.log_dirs)
    starts: dict[PartitionLog, int] = {}

    def create(partition: TopicPartition, start_offset: int) -> PartitionLog:
        directory = f"{next(log_dirs)}/{STAGING}/{partition}"
        return create_replica(disk, directory, cluster, partition, start_offset)

    cuts = await stage.cut(cluster)
    for partition, copy in cluster.copies_of(config.node_id).items():
        log, tail = cuts.get(partition) or (create(partition, copy.end_offset), ())
        finish_replica(log, tail, cluster)
        starts[log] = (
            copy.log_start_offset if copy.has_history else max(copy.start_offset, log.log_start_offset)
        )

    for index, runs in metadata_logs(cluster, config.node_id).items():
        log = create(TopicPartition(REMOTE_LOG_METADATA_TOPIC, index), 0)
        starts[log] = 0
        for run in runs:
            append_new(log, run)

    for directory in config.log_dirs:
        inside = {log: start for log, start in starts.items() if log.directory.rsplit("/", 2)[0] == directory}
        await _publish(disk, directory, inside)


def _format(node: NodeToRestore, cluster: NewCluster) -> None:
    options = replace(node.quorum, cluster_id=cluster.id, restored=list(records_of(cluster.image)))
    for directory in node.directories:
        node.disk.rename(f"{directory}/{STAGING}", f"{directory}/{RETIRED_STAGING}")
    format_node(node.config, options, node.disk, current_ports().entropy, wall_ms(), lambda line: None)
    for directory in node.directories:
        node.disk.remove(f"{directory}/{RESTORING_FILE}")
        node.disk.sync_dir(directory)


def _check_quorum(node: NodeToRestore) -> None:
    is_dynamic = "controller" in node.config.roles and not node.config.voters
    if is_dynamic and not (
        node.quorum.standalone or node.quorum.initial_controllers or node.quorum.no_initial_controllers
    ):
        raise BackupError(
            "A controller in a dynamic quorum needs --standalone, --initial-controllers or "
            "--no-initial-controllers."
        )
    check_format_options(node_to_format(node.config), node.quorum, current_ports().entropy)


def _check_directories(node: NodeToRestore, *, is_standby: bool) -> None:
    """Raise BackupError if a restore would overwrite data in the node's directories.

    A standby never undoes a promotion, because a service manager might restart the standby after it has been
    promoted.
    """
    metadata_log = list_directory(node.disk, f"{node.config.metadata_log_dir}/{METADATA_PARTITION_DIRECTORY}")
    has_started = any(name.endswith(LOG) for name in metadata_log)

    for directory in node.directories:
        names = set(list_directory(node.disk, directory)) - _HARMLESS_NAMES
        is_unfinished = RESTORING_FILE in names or (RETIRED_STAGING in names and not is_standby)
        if names and (has_started or not is_unfinished):
            raise BackupError(
                f"{directory} is not empty, and a restore never overwrites data. Choose an empty directory."
            )


async def _publish(disk: Disk, directory: str, logs: dict[PartitionLog, int]) -> None:
    """Move the logs into place, and write the checkpoint files that a clean shutdown would leave."""
    await close_logs(logs)
    for log in logs:
        disk.rename(log.directory, f"{directory}/{log.partition}", durable=False)
    disk.sync_dir(directory)

    starts = {log.partition: start for log, start in logs.items()}
    ends = {log.partition: log.log_end_offset for log in logs}
    for name, offsets in ((LOG_STARTS, starts), (RECOVERY_POINTS, ends), (HIGH_WATERMARKS, ends)):
        disk.replace(f"{directory}/{name}", encode_offsets(offsets))
    write_clean_shutdown(disk, directory, BROKER_EPOCH)
