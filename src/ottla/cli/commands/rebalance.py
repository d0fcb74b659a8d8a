"""`ottla rebalance`: even out the brokers, or change the replication factor of topics."""

from typing import Any

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options
from ottla.cli.toolkit.move_command import MoveCommand, move_options
from ottla.operations.planner.layout import Goal


@click.command()
@cluster_options(is_change=True)
@click.option("--topic", "topics", multiple=True, metavar="NAME", help="Only this topic. Repeatable.")
@click.option(
    "--replication-factor",
    type=click.IntRange(1),
    metavar="N",
    help="Only add or remove replicas of each --topic.",
)
@move_options
def command(
    target: TargetCluster, topics: tuple[str, ...], replication_factor: int | None, **options: Any
) -> None:
    """Even out the replicas, bytes and leaders of all brokers, within their racks and their free space.

    The command shows its plan and asks. Clients continue while partitions move. Ctrl+C cancels the unfinished
    moves and keeps the finished ones. Run the command again to continue, also after it was killed.
    """
    if replication_factor and not topics:
        raise click.UsageError("--replication-factor needs --topic.")
    goal = Goal(
        balance=not replication_factor, topics=frozenset(topics), replication_factor=replication_factor
    )
    MoveCommand(target, goal, **options).run()
