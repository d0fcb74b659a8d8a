"""The steps that are common to restoring nodes, promoting a standby and running a drill."""

import json
from collections.abc import Sequence
from secrets import token_hex
from typing import Final

import click

from ottla.backup.errors import BackupError
from ottla.backup.repository.manifest import Manifest, MirroredHistory
from ottla.backup.repository.points import format_point_time
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import check_restore, restore_nodes
from ottla.backup.restoring.tier_check import TierCheck
from ottla.cli.recovery.backup_access import format_end_offsets, warn_about_point
from ottla.cli.recovery.new_nodes import NewNodes
from ottla.cli.recovery.standby import lock_for_restore
from ottla.cli.terminal.output import escape_control_chars, progress_bar
from ottla.ottla_command import ottla_command
from ottla.server.node.local_cluster.configuration import prepare

HAND_OVER: Final = "Until the hand-over, the cluster is a drill and doesn't modify tiered storage."


def plan_new_cluster(
    new: NewNodes, point: Manifest, history: MirroredHistory, *, keeps_expired: bool
) -> NewCluster:
    """Describe the new cluster that results from applying the options to a restore point."""
    brokers = new.brokers or point.restore_point.brokers
    label = new.label if new.config else token_hex()
    return NewCluster(point, brokers, label, history=history, keeps_expired=keeps_expired)


def require_exact_point(cluster: NewCluster, nodes: Sequence[NodeToRestore], at_ms: int | None) -> None:
    """Raise BackupError if the same options could select a different restore point on other machines."""
    config = nodes[0].config
    others = {*cluster.brokers, *config.voters} - {node.config.node_id for node in nodes}
    is_alone = not others and "controller" in config.roles and len(config.bootstrap_servers) <= 1
    if not is_alone and at_ms != cluster.manifest.point_ms:
        raise BackupError(
            "All nodes need the same restore point, so specify it exactly, for example: --at "
            f"{format_point_time(cluster.manifest.point_ms)}"
        )


async def check_history(
    cluster: NewCluster, nodes: Sequence[NodeToRestore], *, mirror_of: str, only_warns: bool
) -> None:
    """Raise BackupError if a broker won't be able to read the old cluster's mirror.

    With `only_warns`, print a warning instead.
    """
    for node in nodes:
        if problem := await TierCheck(node, mirror_of).problem(cluster):
            if not only_warns:
                raise BackupError(f"{problem} Nothing was changed.")
            click.echo(escape_control_chars(f"Warning: {problem}"), err=True)


async def write_nodes(
    repository: Repository | None, cluster: NewCluster, nodes: Sequence[NodeToRestore]
) -> None:
    """Stop any standby that is using the directories, and restore the nodes.

    If the restore is rejected, the standby keeps running.
    """
    await check_restore(repository, cluster, nodes)
    warn_about_point(cluster.manifest, keeps_expired=cluster.keeps_expired, option="--keep-expired")
    with await lock_for_restore(nodes), progress_bar("Restoring") as progress:
        await restore_nodes(repository, cluster, nodes, progress)


def finish_restore(new: NewNodes, cluster: NewCluster, *, as_json: bool, damages: Sequence[str] = ()) -> None:
    """Write the local nodes' properties files, and print the result along with the next steps."""
    if new.local_nodes:
        prepare(new.local_nodes)

    point = cluster.manifest
    time = format_point_time(point.point_ms)
    lines = [f"Restored the state as of {time}.", format_end_offsets(point)]
    if cluster.is_tiered:
        lines.append(f"{HAND_OVER} See: {ottla_command('backup', 'hand-over', '--help')}")
    if new.config:
        lines.append(f"The node belongs to the new cluster {cluster.id}. All nodes must show this id.")
    else:
        lines += [f"The new cluster has the id {cluster.id}.", f"Start the new cluster: {new.start_command}"]

    fields = {
        "time": time,
        "clusterId": cluster.id,
        "endOffsets": point.restored_ends(),
        "damages": damages,
    }
    print(json.dumps(fields, indent=2) if as_json else escape_control_chars("\n".join(lines), keep="\n"))
