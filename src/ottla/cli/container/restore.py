"""Starts a container's node or standby from the backup named by the OTTLA_RESTORE_* variables."""

import asyncio
import re
from collections.abc import Mapping
from datetime import UTC

import click

from ottla.backup.errors import BackupError
from ottla.backup.repository.manifest import Manifest, MirroredHistory
from ottla.backup.repository.points import find_point, format_point_time
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster, restored_cluster_id
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import restore_nodes
from ottla.backup.restoring.stage import Stage, find_stage, serve_empty_status
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.cli.recovery.backup_access import format_end_offsets, open_backup, warn_about_point
from ottla.cli.recovery.node_restore import HAND_OVER, check_history
from ottla.cli.recovery.standby import lock
from ottla.host.allocator import share_one_arena
from ottla.host.ports import Disk
from ottla.host.system_calls import raise_open_files_limit
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.first_start.quorum_founder import is_own_address
from ottla.server.node.storage.formatter import RESTORING_FILE, FormatOptions
from ottla.server.node.storage.log_directories import load_log_directories


class ContainerRestore:
    """A restore that is configured by a container's environment variables.

    The cluster id is derived from the variables alone, so later restarts don't need access to the backup.
    Failures raise BackupError.
    """

    def __init__(self, variables: Mapping[str, str]) -> None:
        self._url = variables.get("OTTLA_RESTORE_URL")
        self._key_file = variables.get("OTTLA_RESTORE_KEY_FILE")
        self._point_ms = _point_ms(variables.get("OTTLA_RESTORE_AT", ""))
        self._brokers = _brokers(variables.get("OTTLA_RESTORE_BROKERS", ""))
        self._keeps_expired = _flag(variables, "OTTLA_RESTORE_KEEP_EXPIRED")
        self._label = variables["CLUSTER_ID"]
        self.cluster_id = restored_cluster_id(
            self._point_ms, self._brokers, self._label, keeps_expired=self._keeps_expired
        )

    def run(self, config: NodeConfig, disk: Disk) -> None:
        """Restore the node's directories if they are all empty.

        If the restored cluster is already running and no longer needs this node's restored data, the node
        joins it with empty directories instead. An interrupted restore is always completed.
        """
        node = NodeToRestore(config, disk)
        log_dirs = load_log_directories(disk, node.directories)
        for directory, meta in log_dirs.formatted.items():
            if meta.cluster_id != self.cluster_id:
                raise BackupError(
                    f"{directory} belongs to cluster {meta.cluster_id}, and a restore never overwrites "
                    "data. Use empty volumes, or undo your change to the OTTLA_RESTORE_* variables."
                )

        if not log_dirs.formatted:
            share_one_arena()
            asyncio.run(self._restore_if_needed(node))

    async def _restore_if_needed(self, node: NodeToRestore) -> None:
        is_interrupted = any(node.disk.exists(f"{path}/{RESTORING_FILE}") for path in node.directories)
        async with serve_empty_status(node.config):
            stage = await find_stage(node.config, self.cluster_id, click.echo)
            if stage is Stage.MOVED_ON and not is_interrupted:
                click.echo("The restored cluster is running, so this node joins it with empty directories.")
            else:
                await self._restore(node._replace(quorum=_quorum_options(node.config, stage)))

    async def _restore(self, node: NodeToRestore) -> None:
        stage = StagedLogs(node)
        repository, manifest, history = await self._find_point(stage)
        warn_about_point(
            manifest, keeps_expired=self._keeps_expired, option="OTTLA_RESTORE_KEEP_EXPIRED=true"
        )

        click.echo(f"Restoring the state as of {format_point_time(manifest.point_ms)} ...")
        cluster = NewCluster(
            manifest, self._brokers, self._label, history=history, keeps_expired=self._keeps_expired
        )
        old_id = (repository or stage.checkpoint).cluster_id
        await check_history(cluster, [node], mirror_of=old_id, only_warns=bool(stage.held.times()))

        raise_open_files_limit()
        with lock([node]):
            await restore_nodes(repository, cluster, [node], _ProgressLog())

        click.echo(format_end_offsets(manifest))
        if cluster.is_tiered:
            click.echo(HAND_OVER)

    async def _find_point(self, stage: StagedLogs) -> tuple[Repository | None, Manifest, MirroredHistory]:
        """Find the restore point.

        The backup is only opened if a standby hasn't already staged that restore point locally.
        """
        if stage.holds(self._point_ms):
            manifest = stage.held.point(self._point_ms).manifest
            return None, manifest, stage.held.history(manifest)

        if times := stage.held.times():
            window = f"{format_point_time(times[0])} to {format_point_time(times[-1])}"
            click.echo(
                "OTTLA_RESTORE_AT is not one of the standby's intact restore points, which range from "
                f"{window}."
            )
        if not self._url:
            raise BackupError("This node must be restored. Set OTTLA_RESTORE_URL.")

        repository = await open_backup(self._url, self._key_file)
        manifest = await find_point(repository, self._point_ms)
        # Require an exact match, since nodes could otherwise choose different points from a running backup.
        if manifest.point_ms != self._point_ms:
            time = format_point_time(manifest.point_ms)
            raise BackupError(f"OTTLA_RESTORE_AT is not a restore point. The latest one before it is {time}.")
        return repository, manifest, await repository.history(manifest)


def standby_arguments(variables: Mapping[str, str], config: NodeConfig) -> list[str] | None:
    """Return the arguments for `ottla standby run`, or None if this container isn't a standby.

    Raises BackupError if the variables are incomplete or conflict with each other.
    """
    if not _flag(variables, "OTTLA_RESTORE_FOLLOW"):
        return None
    if not variables.get("OTTLA_RESTORE_URL"):
        raise BackupError("A standby needs OTTLA_RESTORE_URL.")
    if variables.get("OTTLA_RESTORE_AT"):
        raise BackupError("To promote the standby to OTTLA_RESTORE_AT, remove OTTLA_RESTORE_FOLLOW.")

    options = {
        "brokers": ",".join(map(str, _brokers(variables.get("OTTLA_RESTORE_BROKERS", "")))),
        "window": variables.get("OTTLA_RESTORE_WINDOW"),
        "key-file": variables.get("OTTLA_RESTORE_KEY_FILE"),
        "metrics": config.values.text("ottla.metrics.listener").removeprefix("http://"),
    }
    arguments = [f"--{name}={value}" for name, value in options.items() if value]
    return [variables["OTTLA_RESTORE_URL"], *arguments]


class _ProgressLog:
    """Reports progress by printing a line whenever the percentage increases."""

    def __init__(self) -> None:
        self._percent = 0

    def __call__(self, completed: int, total: int) -> None:
        if (percent := 100 * completed // max(total, 1)) > self._percent:
            self._percent = percent
            click.echo(f"Restored {percent}%.")


def _quorum_options(config: NodeConfig, stage: Stage) -> FormatOptions:
    if config.voters or "controller" not in config.roles:
        return FormatOptions("")
    founds_quorum = stage is Stage.NEVER_RAN and is_own_address(config.bootstrap_servers[0], config)
    return FormatOptions("", standalone=founds_quorum, no_initial_controllers=not founds_quorum)


def _point_ms(text: str) -> int:
    try:
        point_ms = parse_time(text, now_ms=0, zone=UTC)  # a relative time, such as 15m, gives 0
    except ReadRefused:
        point_ms = 0
    if not point_ms:
        raise BackupError("Set OTTLA_RESTORE_AT to a restore point that `ottla backup list` shows.")
    return point_ms


def _brokers(text: str) -> list[int]:
    if not re.fullmatch(r"\d+(, *\d+)*", text):
        raise BackupError("Set OTTLA_RESTORE_BROKERS to the ids of all new brokers, such as 1,2,3.")
    return list(map(int, text.split(",")))


def _flag(variables: Mapping[str, str], name: str) -> bool:
    text = variables.get(name) or "false"
    if text not in ("true", "false"):
        raise BackupError(f"Set {name} to true or false.")
    return text == "true"
