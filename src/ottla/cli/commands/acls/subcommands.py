"""The subcommands of `ottla acls`."""

import json
import textwrap
from collections.abc import Sequence
from functools import partial
from typing import Any

import click

from ottla.cli.commands.acls.arguments import (
    EPILOG,
    UnsupportedOperation,
    complete_operations,
    filter_options,
    parse_acls,
    parse_filters,
    rule_options,
    suggest_allow_commands,
)
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.hints import cluster_command
from ottla.cli.targets.name_completion import complete_users
from ottla.cli.targets.permissions import require_cluster_permission
from ottla.cli.terminal.acl_display import acls_json, acls_table
from ottla.cli.terminal.options import combined, json_option
from ottla.cli.terminal.output import Screen, escape_control_chars, render
from ottla.cli.workflows.confirmation import Confirmation, change_options
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.acls import create_acls, delete_acls, describe_acls
from ottla.ottla_command import ottla_command
from ottla.overview.lockout import acl_lockout_reason, first_cluster_acl_warning
from ottla.protocol.acls import MATCH, Acl, AclFilter, PatternType, PermissionType
from ottla.protocol.authorization import Operation

_creation_options = combined(
    click.argument("principal", shell_complete=complete_users),
    click.argument("operations", shell_complete=complete_operations),
    cluster_options(is_change=True),
    rule_options,
    change_options,
)


@click.command("list", epilog=EPILOG)
@cluster_options("[PRINCIPAL] [OPERATIONS]", complete_users)
@filter_options
@json_option
def list_acls(target: TargetCluster, *words: str, as_json: bool, **options: Any) -> None:
    """List ACLs. A resource name also finds the prefixes and wildcards that cover it.

    The ACLs for everyone (User:*) apply to each PRINCIPAL, so they are listed too.
    """
    filters = [
        wanted._replace(pattern_type=MATCH) if wanted.pattern_type == PatternType.LITERAL else wanted
        for wanted in parse_filters(*words, **options)
    ]
    filters += [wanted._replace(principal="User:*") for wanted in filters if wanted.principal]
    acls = _matching(run_connected(target, partial(_all_acls, needed=Operation.DESCRIBE)), filters)

    if as_json:
        print(json.dumps({"acls": acls_json(acls)}, indent=2))
    else:
        print(render([acls_table(acls) if acls else "No ACLs found."]))


@click.command(epilog=EPILOG)
@_creation_options
def allow(target: TargetCluster, **options: Any) -> None:
    """Allow operations on resources.

    Each operation must exist for each resource, so an application that consumes and produces needs two
    commands:

    \b
      allow ward read --topic vitals --group ward
      allow ward write --topic vitals --transactional-id ward
    """  # noqa: D301  # click keeps the lines after \b as they are
    _create(target, "allow", **options)


@click.command(epilog=EPILOG)
@_creation_options
def deny(target: TargetCluster, **options: Any) -> None:
    """Deny operations on resources, even if another ACL allows them."""
    _create(target, "deny", **options)


@click.command(epilog=EPILOG)
@cluster_options("[PRINCIPAL] [OPERATIONS]", complete_users, is_change=True)
@filter_options
@change_options
def delete(
    target: TargetCluster, *words: str, dry_run: bool, yes: bool, as_json: bool, **options: Any
) -> None:
    """Show the ACLs that match, and delete them.

    Names match exactly: --topic lab-1 doesn't delete an ACL for 'lab-*', and neither does --topic '*'.
    Likewise, a user's name doesn't match the ACLs for everyone (User:*).
    """
    filters = parse_filters(*words, **options)
    if filters == [AclFilter()]:
        raise click.UsageError("Name the ACLs to delete, for example with PRINCIPAL or --topic.")

    async def change(cluster: Cluster) -> None:
        existing = await _all_acls(cluster, Operation.ALTER)
        if not (acls := _matching(existing, filters)):
            raise click.ClickException(
                f"No ACL matches. To list them: {cluster_command(target, 'acls', 'list')}"
            )
        revoked = [acl for acl in acls if acl.permission_type == PermissionType.ALLOW]
        _check_lockout(cluster, revoked, existing)

        effect: Screen = ["Deletes these ACLs:", acls_table(acls)]
        if len(revoked) < len(acls):
            effect.append("Deleting a deny ACL can grant access. To keep those, add --permission allow.")
        if _has_uncovered_resource(acls, list(set(existing) - set(acls))):
            effect.append(
                "This deletes a resource's last ACL. If allow.everyone.if.no.acl.found is true,\n"
                "everyone can then access that resource."
            )
        await Confirmation(target, dry_run, yes, as_json).carry_out(
            # Use exact filters, so that an ACL created while the user is deciding isn't deleted.
            partial(cluster.call, delete_acls([AclFilter(*acl) for acl in acls])),
            effect=effect,
            fields={"acls": acls_json(acls)},
            done="Deleted the ACLs.",
        )

    run_connected(target, change)


def _create(
    target: TargetCluster,
    permission: str,
    *,
    principal: str,
    operations: str,
    dry_run: bool,
    yes: bool,
    as_json: bool,
    **options: Any,
) -> None:
    try:
        acls = parse_acls(principal, permission, operations, options)
    except UnsupportedOperation as error:
        if permission == "deny":
            raise
        consume, produce = (
            cluster_command(target, "acls", "allow", *words)
            for words in suggest_allow_commands(principal, options)
        )
        raise click.UsageError(
            f"{error.message}\nTo allow consuming: {consume}\nTo allow producing: {produce}"
        ) from None

    async def change(cluster: Cluster) -> None:
        existing = await _all_acls(cluster, Operation.ALTER)
        if permission == "deny":
            _check_lockout(cluster, acls, existing)

        effect: Screen = ["Creates these ACLs:", acls_table(acls)]
        if warning := first_cluster_acl_warning(acls, existing):
            effect.append(textwrap.fill(warning, width=90))
        elif _has_uncovered_resource(acls, existing):
            effect.append(
                "This is a resource's first ACL. If allow.everyone.if.no.acl.found is true,\n"
                "other users lose their access to that resource."
            )
        await Confirmation(target, dry_run, yes, as_json).carry_out(
            partial(cluster.call, create_acls(acls)),
            effect=effect,
            fields={"acls": acls_json(acls)},
            done="Created the ACLs.",
            is_risky=permission == "deny" or warning is not None,
        )

    run_connected(target, change)


async def _all_acls(cluster: Cluster, needed: Operation) -> list[Acl]:
    await require_cluster_permission(cluster, needed)
    return await cluster.call(describe_acls(AclFilter()))


def _matching(acls: Sequence[Acl], filters: Sequence[AclFilter]) -> list[Acl]:
    return [acl for acl in acls if any(wanted.matches(acl) for wanted in filters)]


def _has_uncovered_resource(acls: Sequence[Acl], others: Sequence[Acl]) -> bool:
    """Return whether one of `acls` names a resource that none of the `others` applies to."""
    resources = {AclFilter(acl.resource_type, acl.resource_name, MATCH) for acl in acls}
    return not all(any(map(resource.matches, others)) for resource in resources)


def _check_lockout(cluster: Cluster, revoked: Sequence[Acl], existing: Sequence[Acl]) -> None:
    if reason := acl_lockout_reason(revoked, existing, cluster.settings):
        raise click.ClickException(
            f"{escape_control_chars(reason)} Nothing was changed.\nIf you are sure, use Kafka's tool: "
            f"{ottla_command('help', 'acls-tool')}"
        )
