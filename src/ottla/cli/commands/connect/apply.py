"""`ottla connect apply`: update connectors to match a directory of Kafka Connect config files."""

from dataclasses import replace
from pathlib import Path

import click

from ottla.cli.commands.connect.rest_client import WorkerClient, run_with_client, worker_options
from ottla.cli.connect_worker.files import read_connector
from ottla.cli.targets.http_access import HttpEndpoint
from ottla.cli.terminal.changes import apply_plan
from ottla.cli.terminal.options import json_option, reject_json_with_prompt, yes_option
from ottla.connect.core.config_state import TargetState
from ottla.operations.apply.change import ApplyRefused
from ottla.operations.apply.connectors import plan_connectors
from ottla.operations.apply.declarations import ConnectorDeclaration


@click.command("apply")
@click.argument("directory", type=click.Path(path_type=Path))
@worker_options
@click.option("--prune", is_flag=True, help="Delete connectors that aren't defined in a file.")
@yes_option
@click.option("--dry-run", is_flag=True, help="Show the diff without applying it.")
@json_option
def command(
    endpoint: HttpEndpoint, directory: Path, *, prune: bool, yes: bool, dry_run: bool, as_json: bool
) -> int:
    """Update connectors to match the files in a directory.

    The command shows a diff, then creates and updates connectors from the .json and .properties files. It
    makes no changes if any file is invalid, and only deletes connectors if you pass --prune.
    """
    reject_json_with_prompt(as_json=as_json, yes=yes, dry_run=dry_run)

    async def apply(worker: WorkerClient) -> int:
        planned = [
            replace(change, resource=change.resource.removeprefix("connector "))
            async for change in plan_connectors(worker, _read_directory(directory))
        ]
        await apply_plan(planned, prune=prune, dry_run=dry_run, yes=yes, as_json=as_json)
        return 0

    return run_with_client(endpoint, apply)


def _read_directory(directory: Path) -> dict[str, ConnectorDeclaration]:
    wanted = {}
    paths: dict[str, Path] = {}
    for path in sorted(directory.glob("[!.]*")):
        if path.suffix.lower() not in (".json", ".properties"):
            continue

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

    if not wanted:  # with --prune, a mistyped path would delete all connectors
        raise ApplyRefused(f"There is no .json or .properties file in {directory}.")
    return dict(sorted(wanted.items()))
