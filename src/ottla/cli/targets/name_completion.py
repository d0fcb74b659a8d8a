"""Shell completion for topic, group and user names."""

from collections.abc import Awaitable, Callable

import click

from ottla.cli.targets.cluster_access import Completer, parse_target, reporting_failures, run_connected
from ottla.client.administering.groups import list_all_groups
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.scram import describe_credentials

_TIMEOUT_S = 1


def _completer(fetch_names: Callable[[Cluster], Awaitable[list[str]]]) -> Completer:
    def complete(context: click.Context, _: click.Parameter, incomplete: str) -> list[str]:
        try:
            target = parse_target(context.params.get("words") or (), dict(context.params))
            with reporting_failures(target):
                names = run_connected(target, fetch_names, _TIMEOUT_S)
        except (click.ClickException, TimeoutError):
            return []
        return sorted(name for name in names if name.startswith(incomplete) and name.isprintable())

    return complete


@_completer
async def complete_topics(cluster: Cluster) -> list[str]:
    return list((await cluster.refresh(None)).topics)


@_completer
async def complete_groups(cluster: Cluster) -> list[str]:
    return [group.id for group in await list_all_groups(cluster)]


@_completer
async def complete_users(cluster: Cluster) -> list[str]:
    credentials = await cluster.call(describe_credentials())
    return list(credentials)
