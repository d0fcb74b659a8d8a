"""`ottla connect snapshot` and `dismiss`: the two ways to resolve a change data capture warning."""

import json
from urllib.parse import quote

import click

from ottla.cli.commands.connect.rest_client import WorkerClient, run_with_client, worker_options
from ottla.cli.targets.hints import hint_command
from ottla.cli.targets.http_access import HttpEndpoint
from ottla.cli.terminal.options import confirm, json_option, reject_json_with_prompt, yes_option


@click.command("snapshot")
@click.argument("connector")
@click.argument("tables", nargs=-1, required=True)
@worker_options
@yes_option
@json_option
def snapshot(
    endpoint: HttpEndpoint, connector: str, tables: tuple[str, ...], *, yes: bool, as_json: bool
) -> int:
    """Resend every row of tables that use change data capture.

    Specify each table as SCHEMA.TABLE. The snapshot clears the warnings for these tables, but doesn't delete
    rows from downstream copies.
    """
    reject_json_with_prompt(as_json=as_json, yes=yes)
    if not yes:
        confirm("All consumers and sinks will receive these rows again. Take the snapshot?")
    progress = hint_command("connect", "--connect", endpoint.url)
    done = f"The snapshot was requested. See `{progress}`."
    return _request(endpoint, connector, "snapshot", tables, done=done, as_json=as_json)


@click.command("dismiss")
@click.argument("connector")
@click.argument("tables", nargs=-1)
@worker_options
@json_option
def dismiss(endpoint: HttpEndpoint, connector: str, tables: tuple[str, ...], *, as_json: bool) -> int:
    """Dismiss change data capture warnings without a snapshot.

    Specify each table as SCHEMA.TABLE. Default: all tables.
    """
    done = "The warnings will clear once the task restarts."
    return _request(endpoint, connector, "dismiss", tables, done=done, as_json=as_json)


def _request(
    endpoint: HttpEndpoint, connector: str, action: str, tables: tuple[str, ...], *, done: str, as_json: bool
) -> int:
    async def send(worker: WorkerClient) -> int:
        path = f"/ottla/connectors/{quote(connector, safe='')}/requests"
        await worker.call("POST", path, {"action": action, "tables": tables})
        result = {"status": "requested", "connector": connector, "action": action, "tables": tables}
        print(json.dumps(result, indent=2) if as_json else done)
        return 0

    return run_with_client(endpoint, send)
