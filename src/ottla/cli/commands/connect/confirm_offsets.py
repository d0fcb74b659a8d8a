"""`ottla connect confirm-offsets`: let sinks continue on a cluster that was restored from a backup."""

import sys
from urllib.parse import quote

import click

from ottla.cli.commands.connect.rest_client import RestClient, run_with_client, worker_options
from ottla.cli.toolkit.http_access import Endpoint
from ottla.cli.toolkit.options import confirm, yes_option
from ottla.operations.apply.change import ApplyRefused


@click.command("confirm-offsets")
@click.argument("connectors", nargs=-1)
@worker_options
@yes_option
def command(endpoint: Endpoint, connectors: tuple[str, ...], yes: bool) -> int:
    """Let JDBC and S3 sinks continue after a restore.

    It lowers the offsets in their targets to the restored ends, so that they skip no new record.
    Default: all connectors. It is harmless to repeat the command.
    """
    if not yes:
        confirm("The targets keep the records that the cluster has lost, and may get them again. Continue?")

    async def confirm_all(worker: RestClient) -> int:
        exit_code = 0
        for name in connectors or sorted(await worker.call("GET", "/connectors")):
            try:
                await _confirm(worker, name)
            except ApplyRefused as error:
                sys.stderr.write(f"{name}: {error}\n")
                exit_code = 1
        return exit_code

    return run_with_client(endpoint, confirm_all)


async def _confirm(worker: RestClient, name: str) -> None:
    response = await worker.call("POST", f"/ottla/connectors/{quote(name, safe='')}/confirm-offsets")
    for found in response["offsets"]:
        change = f" instead of {found['previous']}" if found["offset"] < found["previous"] else ""
        print(f"{name}: {found['topic']}-{found['partition']} continues at {found['offset']}{change}.")
    if not response["offsets"]:
        print(f"{name}: nothing to confirm.")
