"""`ottla health`: check whether a node is healthy. Also used as the image's health check."""

import click

from ottla.cli.terminal.options import FILE, explicit_config_option
from ottla.host.health_socket import is_in_container, query_health_problem

_CONFIG = "/opt/kafka/config/server.properties"


@click.command()
@click.argument("node", required=False, type=FILE, metavar="[FILE | HOST:PORT]")
@explicit_config_option
def command(node: str | None, command_config: str | None) -> int:
    """Check whether a node accepts clients. The exit code is 0 if it does, and 1 if it does not.

    FILE is the node's properties file (/opt/kafka/config/server.properties). With --command-config, that
    client's certificates and credentials are checked too.

    When run in a container without arguments, the command checks whether the container's node, Connect
    worker, registry, console or backup is ready.
    """
    if node or command_config or not is_in_container():
        from ottla.cli.targets.node_check import check_node  # too slow for a check every few seconds

        return check_node(node or _CONFIG, command_config)

    if problem := query_health_problem():
        click.echo(f"unhealthy: {problem}", err=True)
        return 1
    click.echo("healthy")
    return 0
