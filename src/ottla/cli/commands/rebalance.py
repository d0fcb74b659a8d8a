"""`ottla rebalance`: balance the brokers, or change a topic's replication factor."""

from typing import Any

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options
from ottla.cli.workflows.move_command import MoveCommand, move_options
from ottla.operations.planner.layout import Goal


@click.command()
@cluster_options(is_change=True)
@click.option("--topic", "topics", multiple=True, metavar="NAME", help="Limit to this topic. Repeatable.")
@click.option(
    "--replication-factor",
    type=click.IntRange(1),
    metavar="N",
    help="Only add or remove replicas for each --topic.",
)
@move_options
def command(
    target: TargetCluster, topics: tuple[str, ...], replication_factor: int | None, **options: Any
) -> None:
    """Balance replicas, data and leaders across all brokers, taking racks and free space into account.

    The command shows its plan and asks for confirmation. Clients keep working while partitions move. Ctrl+C
    cancels unfinished moves and keeps completed ones. Run the command again to resume, even if it was killed.
    If a node fails during the moves, the command reports what it is waiting for, and continues when it can.
    """
    if replication_factor and not topics:
        raise click.UsageError("--replication-factor needs --topic.")
    goal = Goal(
        balance=not replication_factor, topics=frozenset(topics), replication_factor=replication_factor
    )
    MoveCommand(target, goal, **options).run()
