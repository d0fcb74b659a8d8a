"""`ottla users`: list, create and delete SCRAM users, and change passwords."""

import json
import sys
from collections.abc import Iterable, Mapping
from typing import Final, get_args

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.hints import cluster_command
from ottla.cli.targets.name_completion import complete_users
from ottla.cli.targets.permissions import require_cluster_permission
from ottla.cli.terminal.acl_display import acls_json, acls_table
from ottla.cli.terminal.default_group import DefaultGroup
from ottla.cli.terminal.options import interruptible_prompt, json_option
from ottla.cli.terminal.output import Screen, render, table
from ottla.cli.workflows.confirmation import Confirmation, change_options
from ottla.client.administering.passwords import ScramMechanism, delete_password, set_password
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.scram import describe_credentials
from ottla.config.text_files import InvalidFile, decode_text
from ottla.operations.apply.users import export_users
from ottla.overview.access_mistakes import user_name_mistake
from ottla.overview.lockout import (
    existing_acls,
    own_deletion_error,
    own_password_warning,
    password_lockout_reason,
    super_user_warning,
)
from ottla.protocol.acls import Acl, AclFilter
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.scram import ITERATIONS_MIN

_PASSWORD_BYTES_MAX: Final = 4096


@click.command("list")
@cluster_options()
@json_option
def list_users(target: TargetCluster, *, as_json: bool) -> None:
    """List the users and their SCRAM mechanisms."""

    async def show(cluster: Cluster) -> None:
        await require_cluster_permission(cluster, Operation.DESCRIBE)
        users = await export_users(cluster)
        if as_json:
            entries = [{"name": name, "mechanisms": user.mechanisms} for name, user in users.items()]
            print(json.dumps({"users": entries}, indent=2))
        else:
            rows = [(name, ", ".join(user.mechanisms)) for name, user in users.items()]
            print(render([table(("USER", "MECHANISMS"), rows) if rows else "There are no SCRAM users."]))

    run_connected(target, show)


@click.command()
@cluster_options("USER", is_change=True)
@click.option(
    "--mechanism",
    "mechanisms",
    type=click.Choice(get_args(ScramMechanism)),
    multiple=True,
    default=["SCRAM-SHA-512"],
    help="The mechanism that the user logs in with. Repeatable.",
)
@change_options
def create(target: TargetCluster, name: str, *, mechanisms: Iterable[ScramMechanism], **flags: bool) -> None:
    """Create a user. The password is read from a prompt or from standard input."""
    if mistake := user_name_mistake(name):
        raise click.UsageError(mistake)

    async def change(cluster: Cluster) -> None:
        await require_cluster_permission(cluster, Operation.ALTER)
        if name in await export_users(cluster):
            raise click.ClickException(
                f"User {name} already exists. "
                f"To change the password: {cluster_command(target, 'users', 'set-password', name)}"
            )

        iterations = dict.fromkeys(mechanisms, ITERATIONS_MIN)
        effect: Screen = [f"Creates user {name} with {' and '.join(iterations)}."]
        if acls := await _user_acls(cluster, name):
            effect += ["These existing ACLs will apply to the new user:", acls_table(acls)]
        if warning := await super_user_warning(cluster, name):
            effect.append(warning)
        await Confirmation(target, **flags).carry_out(
            lambda: _store_password(cluster, name, _read_password(), iterations),
            effect=effect,
            fields={"name": name, "mechanisms": list(iterations), "acls": acls_json(acls)},
            done=f"Created user {name}.",
            is_risky=bool(acls or warning),
        )

    run_connected(target, change)


@click.command("set-password")
@cluster_options("USER", complete_users, is_change=True)
@change_options
def change_password(target: TargetCluster, name: str, **flags: bool) -> None:
    """Change a user's password for all their mechanisms.

    The password is read from a prompt or from standard input.
    """

    async def change(cluster: Cluster) -> None:
        iterations = await _changeable_credentials(cluster, target, name)
        if reason := await password_lockout_reason(cluster, name, iterations):
            changes = [f"--add-config={mechanism}=[password=PASSWORD]" for mechanism in iterations]
            raise _lockout_error(target, name, reason, changes)

        effect: Screen = [f"Changes the password of user {name} for {' and '.join(iterations)}."]
        if warning := own_password_warning(name, cluster.settings):
            effect.append(warning)
        await Confirmation(target, **flags).carry_out(
            lambda: _store_password(cluster, name, _read_password(), iterations),
            effect=effect,
            fields={"name": name, "mechanisms": list(iterations)},
            done="Changed the password. Open connections stay open.",
            is_risky=warning is not None,
        )

    run_connected(target, change)


@click.command()
@cluster_options("USER", complete_users, is_change=True)
@change_options
def delete(target: TargetCluster, name: str, **flags: bool) -> None:
    """Delete a user's passwords, and show the ACLs that remain."""

    async def change(cluster: Cluster) -> None:
        if reason := own_deletion_error(name, cluster.settings):
            raise click.ClickException(reason)
        mechanisms = list(await _changeable_credentials(cluster, target, name))
        if reason := await password_lockout_reason(cluster, name, mechanisms):
            changes = [f"--delete-config={mechanism}" for mechanism in mechanisms]
            raise _lockout_error(target, name, reason, changes)

        async def delete_passwords() -> None:
            for mechanism in mechanisms:
                await delete_password(cluster, name, mechanism=mechanism)

        effect: Screen = [f"Deletes user {name} with {' and '.join(mechanisms)}."]
        if acls := await _user_acls(cluster, name):
            cleanup = cluster_command(target, "acls", "delete", f"User:{name}")
            effect += ["These ACLs remain:", acls_table(acls), f"To delete them: {cleanup}"]
        await Confirmation(target, **flags).carry_out(
            delete_passwords,
            effect=effect,
            fields={"name": name, "mechanisms": mechanisms, "acls": acls_json(acls)},
            done=f"Deleted user {name}. Open connections stay open.",
        )

    run_connected(target, change)


async def _changeable_credentials(
    cluster: Cluster, target: TargetCluster, name: str
) -> dict[ScramMechanism, int]:
    """Return the user's iteration count for each mechanism, or fail if the user doesn't exist."""
    await require_cluster_permission(cluster, Operation.ALTER)
    credentials = (await cluster.call(describe_credentials([name]))).get(name)
    if credentials is None:
        raise click.ClickException(
            f"User {name} does not exist. To list users: {cluster_command(target, 'users')}"
        )
    if isinstance(credentials, ErrorCode):
        raise ApiError(credentials)
    return {
        mechanism: credentials[mechanism]
        for mechanism in get_args(ScramMechanism)
        if mechanism in credentials
    }


def _lockout_error(
    target: TargetCluster, name: str, reason: str, changes: Iterable[str]
) -> click.ClickException:
    """Return an error that explains how to make the changes anyway, with Kafka's own tool."""
    commands = [cluster_command(target, "configs", "--alter", f"--user={name}", change) for change in changes]
    lines = [f"{reason} Nothing was changed.", "If you are sure, use Kafka's tool instead:", *commands]
    return click.ClickException("\n".join(lines))


async def _user_acls(cluster: Cluster, name: str) -> list[Acl]:
    return await existing_acls(cluster, AclFilter(principal=f"User:{name}"))


async def _store_password(
    cluster: Cluster, name: str, password: str, iterations: Mapping[ScramMechanism, int]
) -> None:
    # Kafka rejects a request that changes the same user twice.
    for mechanism, count in iterations.items():
        await set_password(cluster, name, password, mechanism=mechanism, iterations=count)


def _read_password() -> str:
    if sys.stdin.isatty():
        with interruptible_prompt():
            return str(click.prompt("New password", hide_input=True, confirmation_prompt=True, err=True))

    data = sys.stdin.buffer.read(_PASSWORD_BYTES_MAX + 1)
    try:
        password = decode_text(data, "The password").rstrip("\r\n")
    except InvalidFile:
        raise click.ClickException("The password on standard input must be UTF-8.") from None

    if not password or "\n" in password or len(data) > _PASSWORD_BYTES_MAX:
        raise click.ClickException(
            f"Standard input must contain the password, as one line of at most {_PASSWORD_BYTES_MAX} bytes."
        )
    return password


command = DefaultGroup(
    commands=[list_users, create, change_password, delete],
    help="Manage the users that log in with SCRAM. Without COMMAND, list them.",
)
