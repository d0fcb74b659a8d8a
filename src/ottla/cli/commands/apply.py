"""`ottla apply`: configure topics, users, ACLs and more from files (GitOps)."""

import asyncio
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Any

import click

from ottla.cli.commands.connect.rest_client import worker_client
from ottla.cli.targets.addresses import CONNECT, REGISTRY
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.http_access import HttpEndpoint, service_url_options
from ottla.cli.terminal.changes import apply_plan
from ottla.cli.terminal.options import json_option, reject_json_with_prompt, yes_option
from ottla.cli.terminal.output import escape_control_chars, progress
from ottla.cli.workflows.move_command import DEFAULT_BYTES_PER_S, run_moves_with_progress
from ottla.client.connecting.cluster import Cluster
from ottla.operations.apply.acls import plan_acls
from ottla.operations.apply.change import ApplyRefused, PlannedChange, resource_error_context
from ottla.operations.apply.configs import plan_groups
from ottla.operations.apply.connectors import plan_connectors
from ottla.operations.apply.files import Files
from ottla.operations.apply.quotas import plan_quotas
from ottla.operations.apply.topics import plan_topics
from ottla.operations.apply.users import plan_users
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.planner.layout import Goal, PlanningError
from ottla.operations.planner.plan import plan_moves
from ottla.web.http_client import PeerUnreachable


@click.command()
@cluster_options("DIRECTORY", is_change=True)
@service_url_options
@click.option(
    "--prune",
    is_flag=True,
    help="Delete resources that aren't in the files' sections, and unset settings even if that loses data.",
)
@click.option("--dry-run", is_flag=True, help="Show the diff without applying it.")
@yes_option
@json_option
def command(
    target: TargetCluster,
    directory: str,
    *,
    prune: bool,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    user: str | None,
) -> None:
    """Update a cluster to match a YAML file or a directory of YAML files.

    The command shows a diff first. It makes no changes if any file is invalid. Without --prune, it doesn't
    delete resources, or unset a topic setting if that could lose data. Use `export` to generate the files
    from an existing cluster.
    """
    reject_json_with_prompt(as_json=as_json, yes=yes, dry_run=dry_run)

    async def apply(cluster: Cluster) -> None:
        async with AsyncExitStack() as clients:
            with progress("Comparing"):
                planned = await _plan(cluster, files, clients, target=target, user=user, prune=prune)
            await apply_plan(planned, prune=prune, dry_run=dry_run, yes=yes, as_json=as_json)

    try:
        files = Files(Path(directory))
        run_connected(target, apply)
    except (ApplyRefused, PeerUnreachable) as error:
        raise click.ClickException(
            escape_control_chars(f"{error}\nNothing was changed.", keep="\n")
        ) from None
    except asyncio.CancelledError:  # SIGTERM arrived while replicas were being moved
        raise click.exceptions.Exit(128 + signal.SIGTERM) from None


async def _plan(
    cluster: Cluster,
    files: Files,
    clients: AsyncExitStack,
    *,
    target: TargetCluster,
    user: str | None,
    prune: bool,
) -> list[PlannedChange]:
    """Return all planned changes, ordered so that each one runs after those it depends on."""

    async def move(goal: Goal) -> None:
        with resource_error_context("replicas", PlanningError):
            await run_moves_with_progress(
                cluster, goal, plan_moves(await fetch_layout(cluster), goal), DEFAULT_BYTES_PER_S
            )

    declared = files.declared
    changes: list[PlannedChange] = []
    planners: list[tuple[Any, Callable[..., AsyncIterator[PlannedChange]]]] = [
        (declared.topics, partial(plan_topics, move=move, prune=prune)),
        (declared.groups, plan_groups),
        (declared.users, plan_users),
        (declared.quotas, plan_quotas),
        (declared.acls, plan_acls),
    ]
    for section, plan in planners:
        if section is not None:
            changes += [change async for change in plan(cluster, section)]

    if declared.schemas is not None:
        from ottla.cli.commands.schemas.running import registry_client  # needs the extra `schemas`
        from ottla.operations.apply.schemas import SchemaPlanner

        target.announce(REGISTRY)
        with resource_error_context("schemas", ValueError):
            changes += SchemaPlanner(
                registry_client(HttpEndpoint(target, REGISTRY, user)), declared.schemas
            ).plan()

    connector_changes = []
    if declared.connectors is not None:
        target.announce(CONNECT)
        worker = await clients.enter_async_context(worker_client(HttpEndpoint(target, CONNECT, user)))
        connector_changes = [
            change async for change in plan_connectors(worker, declared.connectors, files.secrets)
        ]

    deletions = [change for change in changes if change.action == "delete"]
    ordered = [*(change for change in changes if change.action != "delete"), *connector_changes, *deletions]
    return [change for change in ordered if change.action != "delete" or not declared.keeps(change.resource)]
