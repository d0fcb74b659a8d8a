"""The arguments of `ottla start`, and the combinations that it rejects."""

from types import SimpleNamespace
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    pass

_LISTENERS = ("listeners", "advertised.listeners")


class StartArguments(SimpleNamespace):
    """The parsed command line. It isn't a dataclass, because that would add a millisecond to startup."""

    properties_file: str | None
    directory: str | None
    port: int
    console_port: int | None
    """The console's port. Here and in the next two fields, 0 disables the port and None selects the
    default."""
    registry_port: int | None
    metrics_port: int | None
    nodes: int
    temporary: bool
    secure: bool
    environment: bool
    overrides: list[str]
    log_format: str


def check_combinations(arguments: StartArguments) -> None:
    if arguments.properties_file is not None and (arguments.directory is not None or arguments.temporary):
        raise click.UsageError("When you pass FILE, set the directory with log.dirs in that file.")
    if arguments.properties_file is not None and arguments.registry_port:
        raise click.UsageError("When you pass FILE, run the schema registry with the `registry` command.")
    if arguments.properties_file is not None and arguments.metrics_port is not None:
        raise click.UsageError("When you pass FILE, set the metrics port with ottla.metrics.listener.")
    if arguments.temporary and arguments.directory is not None:
        raise click.UsageError("--temporary can't be combined with a directory.")
    if arguments.secure and (arguments.properties_file is not None or arguments.nodes > 1):
        raise click.UsageError("--secure is for a single node without FILE.")
    if arguments.nodes > 1 and (arguments.properties_file is not None or arguments.environment):
        raise click.UsageError("--nodes can't be combined with FILE or --env.")
    if arguments.nodes > 1 and any(
        pair.partition("=")[0].strip() in _LISTENERS for pair in arguments.overrides
    ):
        raise click.UsageError(
            "Nodes in a cluster can't share their listeners. Start the cluster once without these "
            "overrides, and stop it. Then set listeners and advertised.listeners in each "
            "DIRECTORY/node-*/server.properties, but keep the listener CONTROLLER. Start each node with "
            "its file."
        )


def requested_ports(arguments: StartArguments) -> list[tuple[str, int]]:
    """Return every port that the command line asks for, along with its option."""
    client_port = 0 if arguments.properties_file else arguments.port
    ranges = (
        ("--port", client_port, arguments.nodes),
        ("--metrics-port", arguments.metrics_port, arguments.nodes),
        ("--registry-port", arguments.registry_port, 1),
        ("--console-port", arguments.console_port, 1),
    )
    return [(option, first + index) for option, first, count in ranges if first for index in range(count)]


def check_ports(arguments: StartArguments) -> None:
    owners: dict[int, str] = {}
    for option, port in requested_ports(arguments):
        if (owner := owners.setdefault(port, option)) != option:
            raise click.UsageError(f"{owner} and {option} both need port {port}. Change one of them.")


def first_metrics_port(arguments: StartArguments) -> int:
    """Return the first node's metrics port, or 0 if metrics are disabled.

    The metrics endpoint has no authentication, so `--secure` disables it by default.
    """
    uses_defaults = arguments.port == 9092 and not arguments.environment and not arguments.secure
    return 9404 * uses_defaults if arguments.metrics_port is None else arguments.metrics_port
