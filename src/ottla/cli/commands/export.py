"""`ottla export`: write a cluster's configuration as files for `apply`."""

from collections.abc import Iterator, Sized
from contextlib import contextmanager
from pathlib import Path

import click

from ottla.cli.commands.connect.rest_client import worker_client
from ottla.cli.targets.addresses import CONNECT, REGISTRY, Service
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.http_access import HttpEndpoint, service_url_options
from ottla.cli.terminal.output import escape_control_chars, progress
from ottla.client.connecting.cluster import Cluster
from ottla.client.serdes.serde import RegistryError
from ottla.operations.apply.acls import export_acls
from ottla.operations.apply.change import ApplyRefused
from ottla.operations.apply.configs import export_groups
from ottla.operations.apply.connectors import export_connectors
from ottla.operations.apply.files import format_yaml
from ottla.operations.apply.quotas import export_quotas
from ottla.operations.apply.topics import export_topics, internal_state_topics
from ottla.operations.apply.users import export_users
from ottla.web.http_client import PeerUnreachable


@click.command()
@cluster_options("DIRECTORY")
@service_url_options
def command(target: TargetCluster, directory: str, user: str | None) -> None:
    """Write a cluster's topics, users, ACLs, quotas, schemas and connectors to a new directory.

    The files don't contain passwords or other secrets. You can apply them unchanged to the same cluster,
    which keeps its secrets.
    """
    root = Path(directory)
    if any(root.glob("[!.]*")):
        raise click.ClickException(f"{root} is not empty, and an export never overwrites data.")

    sections: dict[str, Sized | None] = {}
    files: dict[str, str] = {}

    async def export(cluster: Cluster) -> None:
        sections["topics"] = await export_topics(cluster)
        if skipped := ", ".join(await internal_state_topics(cluster)):
            click.echo(
                escape_control_chars(
                    f"These topics were skipped because their names look internal: {skipped}"
                ),
                err=True,
            )
        sections["groups"] = await export_groups(cluster)
        sections["users"] = await export_users(cluster)
        sections["acls"] = await export_acls(cluster)
        sections["quotas"] = await export_quotas(cluster)

        with _optional("schemas", REGISTRY, target):
            from ottla.cli.commands.schemas.running import registry_client  # needs the extra `schemas`
            from ottla.operations.apply.schemas import export_schemas

            sections["schemas"], schema_files = export_schemas(
                registry_client(HttpEndpoint(target, REGISTRY, user))
            )
            files.update(schema_files)
        with _optional("connectors", CONNECT, target):
            async with worker_client(HttpEndpoint(target, CONNECT, user)) as worker:
                sections["connectors"] = await export_connectors(worker)

    with progress("Exporting"):
        run_connected(target, export)

    written = {name: content or {} for name, content in sections.items() if content or name == "topics"}
    files |= {f"{name}.yaml": format_yaml(name, content) for name, content in written.items()}
    try:
        for path, text in files.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            # On a case-insensitive file system, two subjects can map to the same file.
            with (root / path).open("x", encoding="utf-8") as file:
                file.write(text)
    except OSError as error:
        raise click.ClickException(f"Can't write {error.filename or root}: {error.strerror}.") from None
    print(f"Wrote {', '.join(f'{name}.yaml' for name in written)} to {root}.")


@contextmanager
def _optional(section: str, service: Service, target: TargetCluster) -> Iterator[None]:
    """Skip the section if its service is unavailable, unless the user specified that service."""
    try:
        yield
    except (
        click.UsageError,
        ApplyRefused,
        PeerUnreachable,
        RegistryError,
        ValueError,
        ModuleNotFoundError,
    ) as error:
        if target.names(service):
            raise click.ClickException(str(error)) from None
        advice = target.describe_how_to_name(service)
        click.echo(f"The {section} were skipped. To export them, {advice}.", err=True)
