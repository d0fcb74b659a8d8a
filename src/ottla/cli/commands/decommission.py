"""`ottla decommission`: move all replicas off a broker, and unregister it."""

from typing import Any

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options
from ottla.cli.terminal.options import node_id_of
from ottla.cli.workflows.move_command import MoveCommand, move_options
from ottla.operations.planner.layout import Goal


@click.command()
@cluster_options("ID", is_change=True)
@move_options
def command(target: TargetCluster, ids: str, **options: Any) -> None:
    """Move all replicas off broker ID and unregister it, so that you can shut it down.

    The broker can be running or lost. To remove several brokers, separate their ids with commas: 4,5,6. A
    node that is also a controller stays in the quorum.

    The command shows its plan and asks for confirmation. Clients keep working while partitions move. Ctrl+C
    cancels unfinished moves and keeps completed ones. Run the command again to resume, even if it was killed.
    """
    MoveCommand(target, Goal(leaving=frozenset(map(node_id_of, ids.split(",")))), **options).run()
