"""`ottla status`: diagnose the connection, the cluster, a group or a topic."""

from functools import partial
from typing import Any

import click

from ottla.cli.commands.status.report import show_report
from ottla.cli.commands.status.subjects import cluster_reports, group_reports, topic_reports
from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options
from ottla.cli.toolkit.default_group import DefaultGroup
from ottla.cli.toolkit.name_completion import complete_groups, complete_topics
from ottla.cli.toolkit.overview import view_options


@click.group(cls=DefaultGroup)
def command() -> None:
    """Show the nodes of a cluster, and what is wrong, with evidence and the next command. It writes nothing.

    The command checks the connection first, and watches groups with a lag for up to six seconds.
    Write a name that begins with a dash last, after --.

    The exit code is 3 if clients are refused or at risk, 1 if that is unknown, and 0 otherwise.
    Only `status group` fails for a stalled group.
    """


@command.command(hidden=True)
@cluster_options()
@view_options
def show(target: TargetCluster, **view: Any) -> int:
    """Show the nodes and all problems of a cluster."""
    return show_report(target, cluster_reports, view)


@command.command()
@cluster_options("GROUP", complete_groups)
@view_options
def group(target: TargetCluster, name: str, **view: Any) -> int:
    """Explain why a group rebalanced or does not advance."""
    return show_report(target, partial(group_reports, name=name), view)


@command.command()
@cluster_options("TOPIC", complete_topics)
@view_options
def topic(target: TargetCluster, name: str, **view: Any) -> int:
    """Show a topic's partitions, and why they lack replicas or block consumers."""
    return show_report(target, partial(topic_reports, name=name), view)
