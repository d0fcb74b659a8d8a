"""`ottla decommission`: move all replicas off a broker, and unregister it."""

from typing import Any

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options
from ottla.cli.toolkit.move_command import MoveCommand, move_options
from ottla.cli.toolkit.options import node_id_of
from ottla.operations.planner.layout import Goal


@click.command()
@cluster_options("ID", is_change=True)
@move_options
def command(target: TargetCluster, ids: str, **options: Any) -> None:
    """Move all replicas off the broker ID, which may be running or lost, and unregister it. Then stop it.

    Name several brokers as 4,5,6. A node that is also a controller stays in the quorum.

    The command shows its plan and asks. Clients continue while partitions move. Ctrl+C cancels the unfinished
    moves and keeps the finished ones. Run the command again to continue, also after it was killed.
    """
    MoveCommand(target, Goal(leaving=frozenset(map(node_id_of, ids.split(",")))), **options).run()
