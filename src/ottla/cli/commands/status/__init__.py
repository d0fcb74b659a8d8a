"""`ottla status`: diagnose the connection, the cluster, a group or a topic."""

from functools import partial
from typing import Any

import click

from ottla.cli.commands.status.report import show_report
from ottla.cli.commands.status.subjects import cluster_reports, group_reports, topic_reports
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options
from ottla.cli.targets.name_completion import complete_groups, complete_topics
from ottla.cli.terminal.default_group import DefaultGroup
from ottla.cli.workflows.overview import view_options


@click.group(cls=DefaultGroup)
def command() -> None:
    """Show a cluster's nodes and diagnose problems, with evidence and a suggested next command.

    This command is read-only. It checks the connection first, then watches lagging groups for up to six
    seconds. If a name begins with a dash, put it last, after --.

    The exit code is 3 if clients are being rejected or are at risk, or if a share group's jobs were deleted.
    It is 1 if that can't be determined, and 0 otherwise. A stalled group only counts as a failure for
    `status group`.
    """


@command.command(hidden=True)
@cluster_options()
@view_options
def show(target: TargetCluster, **view: Any) -> int:
    """Show a cluster's nodes and any problems."""
    return show_report(target, partial(cluster_reports, config=target.command_config), view)


@command.command()
@cluster_options("GROUP", complete_groups)
@view_options
def group(target: TargetCluster, name: str, **view: Any) -> int:
    """Explain why a group rebalanced or is stalled.

    Ottla's coordinator remembers a group's last ten rebalances, until it restarts or the group moves.
    """
    return show_report(target, partial(group_reports, name=name), view)


@command.command()
@cluster_options("TOPIC", complete_topics)
@view_options
def topic(target: TargetCluster, name: str, **view: Any) -> int:
    """Diagnose a topic. Shows its partitions and explains missing replicas or blocked consumers."""
    return show_report(target, partial(topic_reports, name=name), view)
