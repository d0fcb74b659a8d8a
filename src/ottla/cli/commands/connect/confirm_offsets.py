"""`ottla connect confirm-offsets`: let sinks resume on a cluster that was restored from a backup."""

import json
import sys
from typing import TypedDict
from urllib.parse import quote

import click

from ottla.cli.commands.connect.rest_client import WorkerClient, run_with_client, worker_options
from ottla.cli.targets.http_access import HttpEndpoint
from ottla.cli.terminal.options import confirm, json_option, reject_json_with_prompt, yes_option
from ottla.operations.apply.change import ApplyRefused


class _ConfirmedOffset(TypedDict):
    topic: str
    partition: int
    offset: int
    previous: int


@click.command("confirm-offsets")
@click.argument("connectors", nargs=-1)
@worker_options
@yes_option
@json_option
def command(endpoint: HttpEndpoint, connectors: tuple[str, ...], *, yes: bool, as_json: bool) -> int:
    """Let JDBC and S3 sinks resume after a restore.

    This lowers the offsets stored in each sink's target to the restored end offsets, so that new records
    aren't skipped. It applies to all connectors by default, and is safe to run more than once.
    """
    reject_json_with_prompt(as_json=as_json, yes=yes)
    if not yes:
        confirm(
            "The target systems still hold the records that the cluster lost, and may receive them again. "
            "Continue?"
        )

    async def confirm_all(worker: WorkerClient) -> int:
        confirmed: dict[str, list[_ConfirmedOffset]] = {}
        errors: dict[str, str] = {}
        for name in connectors or sorted(await worker.call("GET", "/connectors")):
            path = f"/ottla/connectors/{quote(name, safe='')}/confirm-offsets"
            try:
                confirmed[name] = (await worker.call("POST", path))["offsets"]
            except ApplyRefused as error:
                errors[name] = str(error)
                sys.stderr.write(f"{name}: {error}\n")
                continue
            if not as_json:
                _show(name, confirmed[name])
        if as_json:
            print(json.dumps({"confirmed": confirmed, "errors": errors}, indent=2))
        return 1 if errors else 0

    return run_with_client(endpoint, confirm_all)


def _show(name: str, offsets: list[_ConfirmedOffset]) -> None:
    for entry in offsets:
        change = f" instead of {entry['previous']}" if entry["offset"] < entry["previous"] else ""
        print(f"{name}: {entry['topic']}-{entry['partition']} continues at {entry['offset']}{change}.")
    if not offsets:
        print(f"{name}: nothing to confirm.")
