"""`ottla console`: run the web console for any Kafka cluster."""

from typing import Any

import click

from ottla.cli.targets.addresses import CONNECT, REGISTRY
from ottla.cli.workflows.service_command import ServiceCommand, service_options, socket_option
from ottla.console.config import ConsoleConfig
from ottla.console.service import running_console
from ottla.extras import check_server_is_installed

_COMMAND = ServiceCommand(
    title="The console",
    client_prefix="kafka.",
    running=lambda properties, sockets: running_console(ConsoleConfig.of(properties), sockets),
)


@click.command()
@service_options(port=9021)
@socket_option
@REGISTRY.option
@CONNECT.option
@click.option("--read-only", is_flag=True, help="Reject all changes.")
def command(read_only: bool, **options: Any) -> None:
    """Run the web console for any Kafka cluster, using the properties in FILE."""
    check_server_is_installed()
    _COMMAND.run(options, {"read.only": "true" if read_only else None})
