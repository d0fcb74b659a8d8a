"""Implements `--cancel`, which cancels reassignments that are in progress."""

import sys

from ottla.cli.java.exceptions import TerseFailure
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.reassign_partitions.directory_moves import find_directories, move
from ottla.cli.kafka.reassign_partitions.messages import format_errors, listed
from ottla.cli.kafka.reassign_partitions.plan_file import read_plan
from ottla.cli.kafka.reassign_partitions.throttles import clear_throttles
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.reassignments import alter_reassignments, list_reassignments
from ottla.protocol.ids import TopicPartition

_TIMEOUT_MS = 10_000


async def cancel(cluster: Cluster, options: Options) -> None:
    plan = read_plan(options.text("reassignment-json-file") or "")
    ongoing = await cluster.call(list_reassignments(list(plan.partitions)))
    moving = [name for name, reassignment in ongoing.items() if reassignment.adding or reassignment.removing]
    if moving:
        await _cancel(cluster, moving)
    else:
        sys.stdout.write("None of the specified partition reassignments are active.\n")

    located = await find_directories(cluster, plan.directories)
    moves_back = {
        replica: directories.current
        for replica, directories in located.items()
        if directories.current is not None and directories.future is not None
    }
    if moves_back:
        timeout_ms = options.number("timeout")
        await move(cluster, moves_back, _TIMEOUT_MS if timeout_ms is None else timeout_ms)
    else:
        sys.stdout.write("None of the specified partition moves are active.")

    if not options.has("preserve-throttles"):
        await clear_throttles(cluster, plan.targets)


async def _cancel(cluster: Cluster, moving: list[TopicPartition]) -> None:
    plural = "" if len(moving) == 1 else "s"
    results = await cluster.call(alter_reassignments(dict.fromkeys(moving)))
    errors = {name: error for name, error in results.items() if error is not None}
    if errors:
        ending = "" if len(errors) == 1 else "s"
        raise TerseFailure(f"Error cancelling partition reassignment{ending} for:\n{format_errors(errors)}")
    sys.stdout.write(f"Successfully cancelled partition reassignment{plural} for: {listed(moving)}\n")
