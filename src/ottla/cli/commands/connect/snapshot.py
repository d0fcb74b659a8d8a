"""`ottla connect snapshot` and `dismiss`: the two answers to a warning of change capture."""

from urllib.parse import quote

import click

from ottla.cli.commands.connect.rest_client import RestClient, run_with_client, worker_options
from ottla.cli.toolkit.http_access import Endpoint
from ottla.cli.toolkit.options import confirm, yes_option
from ottla.ottla_command import ottla_command


@click.command("snapshot")
@click.argument("connector")
@click.argument("tables", nargs=-1, required=True)
@worker_options
@yes_option
def snapshot(endpoint: Endpoint, connector: str, tables: tuple[str, ...], yes: bool) -> int:
    """Let change capture send all rows of tables again.

    Give each table as SCHEMA.TABLE. The snapshot ends their warnings, and deletes no row of a copy.
    """
    if not yes:
        confirm("All consumers and sinks get these rows again. Take the snapshot?")
    progress = ottla_command("connect", "--connect", endpoint.url)
    return _request(endpoint, connector, "snapshot", tables, f"The snapshot is requested. See `{progress}`.")


@click.command("dismiss")
@click.argument("connector")
@click.argument("tables", nargs=-1)
@worker_options
def dismiss(endpoint: Endpoint, connector: str, tables: tuple[str, ...]) -> int:
    """Dismiss warnings of change capture, without a snapshot.

    Give each table as SCHEMA.TABLE. Default: all tables.
    """
    return _request(endpoint, connector, "dismiss", tables, "The warnings end when the task has restarted.")


def _request(endpoint: Endpoint, connector: str, action: str, tables: tuple[str, ...], done: str) -> int:
    async def send(worker: RestClient) -> int:
        path = f"/ottla/connectors/{quote(connector, safe='')}/requests"
        await worker.call("POST", path, {"action": action, "tables": tables})
        print(done)
        return 0

    return run_with_client(endpoint, send)
