"""`ottla standby`: keep a second site ready for disaster recovery, and promote it."""

import json
import os
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import islice

import click

from ottla.backup.errors import BackupError
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point, format_point_time
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.drill import copy_standby
from ottla.backup.restoring.held_points import HeldPoints
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import check_nodes
from ottla.backup.restoring.space import require_space
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.backup.restoring.standby import WINDOW_MS, Standby
from ottla.cli.recovery.backup_access import (
    at_option,
    duration_ms,
    keep_expired_option,
    key_option,
    limit_option,
    open_backup,
    run_reporting_errors,
)
from ottla.cli.recovery.new_nodes import NewNodes, node_options
from ottla.cli.recovery.node_restore import (
    check_history,
    finish_restore,
    plan_new_cluster,
    require_exact_point,
    write_nodes,
)
from ottla.cli.recovery.standby import follow, lock
from ottla.cli.terminal.options import FILE, json_option
from ottla.cli.terminal.output import progress_bar
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.protocol.errors import KafkaError
from ottla.web.listeners import Listener, parse_listener


@click.group()
def command() -> None:
    """Keep a second site ready for disaster recovery. With --config, run the command on each node."""


def _parse_metrics_listener(text: str) -> Listener:
    try:
        return parse_listener(f"http://{text}")
    except ValueError:
        raise click.BadParameter(
            f"Invalid address {text!r}. Use HOST:PORT, such as localhost:9404."
        ) from None


@command.command()
@click.argument("url")
@key_option
@click.option(
    "--window",
    "window_ms",
    type=duration_ms,
    metavar="DURATION",
    help="How far back from the newest restore point to keep older ones. Default: 1h.",
)
@click.option(
    "--metrics",
    type=_parse_metrics_listener,
    metavar="HOST:PORT",
    help="Serve /metrics and /ready at this address.",
)
@node_options(formats=False)
def run(
    new: NewNodes, url: str, key_file: str | None, window_ms: int | None, metrics: Listener | None
) -> None:
    """Follow the backup at URL to keep the node directories current."""
    if new.brokers is None:  # the backup's own list would come to include brokers that this site lacks
        raise click.ClickException("List all the brokers of the standby cluster, such as --brokers 4,5,6.")

    dump_stacks_on_sigquit()
    with new.on_disk() as nodes, lock(nodes):
        standby = Standby(partial(open_backup, url, key_file), nodes, new.brokers, window_ms or WINDOW_MS)
        run_reporting_errors(follow(standby, nodes[0], metrics))


@command.command("list")
@limit_option
@at_option
@node_options(formats=False)
@json_option
def list_points(new: NewNodes, limit: int, at_ms: int | None, as_json: bool) -> None:
    """List the standby's restore points. This works without the backup or its key."""
    with new.on_disk() as nodes:
        times = _held_times(nodes, at_ms)
        oldest = format_point_time(next(_intact_times(nodes, times), 0))
        newest = [format_point_time(time_ms) for time_ms in islice(_intact_times(nodes, times[::-1]), limit)]
    if not newest:
        raise click.ClickException(
            "Every restore point depends on a damaged log. Check the standby's log output."
        )

    lines = [f"The standby has restore points going back to {oldest}. The most recent are:", *newest]
    print(
        json.dumps({"oldest": oldest, "restorePoints": newest}, indent=2) if as_json else "\n  ".join(lines)
    )


@command.command()
@click.argument("url", required=False)
@key_option
@at_option
@keep_expired_option
@node_options(formats=True)
@json_option
def promote(
    new: NewNodes,
    *,
    url: str | None,
    key_file: str | None,
    at_ms: int | None,
    keeps_expired: bool,
    as_json: bool,
) -> None:
    """Stop the standby and turn it into a new cluster.

    You only need the backup URL for a restore point that the standby doesn't hold. Use the same --at,
    --brokers and --label on every node. As long as a node hasn't been started, you can promote it again to a
    different restore point.
    """

    async def restore(nodes: list[NodeToRestore]) -> NewCluster:
        repository = None
        if url and (stored := await _find_point_in_backup(url, key_file, new, nodes, at_ms)):
            repository, point = stored
            cluster = plan_new_cluster(
                new, point, await repository.history(point), keeps_expired=keeps_expired
            )
        else:
            cluster = _held_cluster(new, nodes, at_ms, keeps_expired=keeps_expired)

        require_exact_point(cluster, nodes, at_ms)
        old_id = (repository or StagedLogs(nodes[0]).checkpoint).cluster_id
        await check_history(cluster, nodes, mirror_of=old_id, only_warns=True)
        await write_nodes(repository, cluster, nodes)
        return cluster

    with new.on_disk() as nodes:
        finish_restore(new, run_reporting_errors(restore(nodes)), as_json=as_json)


@command.command()
@click.option(
    "--from", "source", type=FILE, metavar="PATH", required=True, help="The standby's --dir or --config."
)
@at_option
@keep_expired_option
@node_options(formats=True)
@json_option
def drill(new: NewNodes, source: str, at_ms: int | None, keeps_expired: bool, as_json: bool) -> None:
    """Promote a copy of a standby in separate directories. The standby keeps following the backup."""

    async def restore(originals: list[NodeToRestore], nodes: list[NodeToRestore]) -> NewCluster:
        if shared := _real_directories(originals) & _real_directories(nodes):
            raise BackupError(f"{min(shared)} belongs to the standby. Give the drill its own directories.")
        # So that a drill never gets the same cluster id as a real promotion.
        labelled = replace(new, label=f"drill {new.label}")
        cluster = _held_cluster(labelled, originals, at_ms, keeps_expired=keeps_expired)
        require_exact_point(cluster, nodes, at_ms)
        check_nodes(cluster, nodes)

        logs = [log for original in originals for log in StagedLogs(original).logs_of(cluster).values()]
        require_space(nodes, sum(sum(log.segments.values()) for log in logs))
        old_id = StagedLogs(originals[0]).checkpoint.cluster_id
        await check_history(cluster, nodes, mirror_of=old_id, only_warns=False)

        with lock(nodes), progress_bar("Copying the standby") as progress:
            for original, node in zip(originals, nodes, strict=True):
                await copy_standby(cluster, original, node, progress)
        await write_nodes(None, cluster, nodes)
        return cluster

    standby = replace(new, config=source, overrides=[]) if new.config else replace(new, directory=source)
    with standby.on_disk() as originals, new.on_disk() as nodes:
        finish_restore(new, run_reporting_errors(restore(originals, nodes)), as_json=as_json)


async def _find_point_in_backup(
    url: str, key_file: str | None, new: NewNodes, nodes: Sequence[NodeToRestore], at_ms: int | None
) -> tuple[Repository, Manifest] | None:
    """Open the backup, and return it along with its latest restore point at or before `at_ms`.

    Return None if the standby's own restore point should be used instead. This happens if that point is
    exactly at `at_ms` and has the logs for these brokers, or if it is newer than the backup's because the
    store was rolled back.
    """
    times = [time_ms for time_ms in HeldPoints(nodes[0]).times() if at_ms is None or time_ms <= at_ms]
    held_ms = next(_intact_times(nodes, times[::-1]), -1)
    if held_ms == at_ms:
        held = _held_cluster(new, nodes, at_ms, keeps_expired=False)
        if not any(StagedLogs(node).promotion_problem(held) for node in nodes):
            return None

    try:
        repository = await open_backup(url, key_file)
        point = await find_point(repository, at_ms)
    except KafkaError as error:
        raise BackupError(f"{error} To use a restore point that the standby holds, omit the URL.") from None
    return (repository, point) if point.point_ms >= held_ms else None


def _held_times(nodes: Sequence[NodeToRestore], at_ms: int | None) -> list[int]:
    """Return the times of the restore points that every node holds, up to `at_ms`.

    Raises ClickException if there are none.
    """
    times = sorted(set.intersection(*(set(HeldPoints(node).times()) for node in nodes)))
    if not times:
        raise click.ClickException(f"{nodes[0].config.metadata_log_dir} has no standby with a restore point.")
    if at_ms is not None and at_ms < times[0]:
        raise click.ClickException(
            f"The standby's oldest restore point is {format_point_time(times[0])}. "
            "Older ones need the backup."
        )
    return [time_ms for time_ms in times if at_ms is None or time_ms <= at_ms]


def _held_cluster(
    new: NewNodes, nodes: Sequence[NodeToRestore], at_ms: int | None, *, keeps_expired: bool
) -> NewCluster:
    held = HeldPoints(nodes[0])
    point = held.point(_held_times(nodes, at_ms)[-1]).manifest
    return plan_new_cluster(new, point, held.history(point), keeps_expired=keeps_expired)


def _intact_times(nodes: Sequence[NodeToRestore], times: Sequence[int]) -> Iterator[int]:
    """Yield each time at which every node holds a restore point that isn't known to be corrupt."""
    stages = [StagedLogs(node) for node in nodes]
    return (time_ms for time_ms in times if all(stage.holds(time_ms) for stage in stages))


def _real_directories(nodes: Sequence[NodeToRestore]) -> set[str]:
    return {os.path.realpath(directory) for node in nodes for directory in node.directories}
