"""`ottla connect apply`: make the connectors equal to a directory of Kafka Connect's own files."""

import json
from dataclasses import replace
from pathlib import Path

import click

from ottla.cli.commands.connect.rest_client import WorkerClient, run_with_client, worker_options
from ottla.cli.shared.connect.files import read_connector
from ottla.cli.toolkit.changes import changes_json, make_changes, show_changes
from ottla.cli.toolkit.http_access import HttpEndpoint
from ottla.cli.toolkit.options import check_json_needs_no_prompt, confirm, json_option, yes_option
from ottla.connect.core.config_state import TargetState
from ottla.operations.apply.change import ApplyRefused, check_plan
from ottla.operations.apply.connectors import plan_connectors
from ottla.operations.apply.declarations import ConnectorDeclaration


@click.command("apply")
@click.argument("directory", type=click.Path(path_type=Path))
@worker_options
@yes_option
@click.option("--dry-run", is_flag=True, help="Only show the difference.")
@json_option
def command(endpoint: HttpEndpoint, directory: Path, *, yes: bool, dry_run: bool, as_json: bool) -> int:
    """Make the connectors equal to the files in a directory.

    Connectors are created, changed and deleted to match the .json and .properties files. The difference is
    shown first. Nothing changes if a file is invalid.
    """
    check_json_needs_no_prompt(as_json=as_json, yes=yes, dry_run=dry_run)

    async def apply(worker: WorkerClient) -> int:
        changes = [
            replace(change, resource=change.resource.removeprefix("connector "))
            async for change in plan_connectors(worker, _read_directory(directory))
        ]
        check_plan(changes)
        if not as_json:
            show_changes(sorted(changes, key=lambda change: change.resource))
        if changes and not dry_run:
            if not yes:
                confirm("Apply these changes?")
            await make_changes(changes, is_quiet=as_json)
        if as_json:
            print(json.dumps(changes_json(changes, dry_run=dry_run), indent=2))
        elif not changes:
            print("The connectors are equal to the files.")
        return 0

    return run_with_client(endpoint, apply)


def _read_directory(directory: Path) -> dict[str, ConnectorDeclaration]:
    wanted = {}
    paths: dict[str, Path] = {}
    for path in sorted([*directory.glob("[!.]*.json"), *directory.glob("[!.]*.properties")]):
        properties, target = read_connector(str(path))
        if (first := paths.setdefault(properties["name"], path)) != path:
            raise ApplyRefused(f"{first} and {path} have the same name. Change one of them.")
        wanted[properties["name"]] = ConnectorDeclaration(
            properties,
            "PAUSED"
            if target is TargetState.PAUSED
            else "STOPPED"
            if target is TargetState.STOPPED
            else "RUNNING",
        )
    if not wanted:  # a mistyped path would delete all connectors
        raise ApplyRefused(f"There is no .json or .properties file in {directory}.")
    return dict(sorted(wanted.items()))
