"""`ottla start`: run a node or a local cluster, with no configuration needed."""

import os
import sys
from typing import TYPE_CHECKING

import click

from ottla.cli.local_node.arguments import (
    StartArguments,
    check_combinations,
    check_ports,
    first_metrics_port,
    requested_ports,
)
from ottla.cli.local_node.services import open_services
from ottla.cli.local_node.welcome import (
    broker_addresses,
    export_line,
    log_ready,
    print_address,
    print_secure_welcome,
    print_welcome,
    warn_about_open_listeners,
)
from ottla.cli.terminal.options import FILE, Decorator, override_option
from ottla.compiled import use_wide_build
from ottla.extras import check_server_is_installed
from ottla.server.node.system.garbage_collection import freeze_new_objects

if TYPE_CHECKING:
    from ottla.server.node.first_start.quick_start import Ports
    from ottla.server.node.node import Node


def _service_port_option(name: str, text: str) -> Decorator:
    def port(value: str) -> int:
        if value != "none" and not (value.isdecimal() and 0 < int(value) <= 65_535):
            raise click.BadParameter(f"{value!r} is neither a port from 1 to 65535 nor none.")
        return 0 if value == "none" else int(value)

    return click.option(name, type=port, metavar="PORT|none", help=text)


@click.command()
@click.argument("path", required=False, type=FILE, metavar="[FILE | DIRECTORY]")
@click.option("--dir", "directory", type=FILE, metavar="DIRECTORY", help="The same as DIRECTORY.")
@click.option(
    "--port",
    type=click.IntRange(0, 65_535),
    default=9092,
    metavar="PORT",
    help="Client port. 0 selects a free port and prints bootstrap.servers=HOST:PORT.",
)
@_service_port_option("--console-port", "Web console port (9021).")
@_service_port_option("--registry-port", "Schema registry port (8081).")
@_service_port_option("--metrics-port", "Port for /metrics, /health and /ready (9404; none with --secure).")
@click.option("--secure", is_flag=True, help="Require TLS and SASL. Clients use DIRECTORY/client.properties.")
@click.option("--temporary", is_flag=True, help="Skip fsync, and delete the data at shutdown.")
@click.option(
    "--nodes",
    type=click.IntRange(1, 9),
    default=1,
    metavar="COUNT",
    help="Run a cluster of this many nodes on consecutive ports.",
)
@override_option
@click.option("--env", "environment", is_flag=True, help="Also read KAFKA_* variables, like Kafka's image.")
@click.option("--log-format", type=click.Choice(["text", "json"]), default="text", help="Log output format.")
def command(path: str | None, overrides: list[tuple[str, str]], **options: object) -> None:
    """Run a node.

    Without FILE, the node serves clients on this machine. It keeps its data in DIRECTORY (./data), and
    formats it on first use. With FILE, the node reads its properties from that file, like
    kafka-server-start.sh.

    By default, the console, registry and metrics ports are only opened if --port is 9092. The console and the
    registry start when they receive their first request.

    With --secure, each startup updates the addresses in client.properties and adds any missing settings, but
    keeps your edits. To remove a setting, comment it out.
    """
    file = path if path and (path.lower().endswith(".properties") or os.path.isfile(path)) else None
    arguments = StartArguments(
        properties_file=file, overrides=["=".join(pair) for pair in overrides], **options
    )
    if path and not file:
        if arguments.directory is not None:
            raise click.UsageError("Specify either DIRECTORY or --dir.")
        arguments.directory = path

    check_combinations(arguments)
    check_ports(arguments)
    check_server_is_installed()
    if arguments.nodes == 1:  # otherwise, this process only starts the nodes
        use_wide_build()
    with freeze_new_objects():
        from ottla.config.config_exception import ConfigException
        from ottla.server.node.process import CannotStart
        from ottla.server.node.storage.log_directories import StorageError

    try:
        _start(arguments)
    except ConfigException as error:
        raise click.ClickException(error.sentence if file is None else f"{file}: {error.sentence}") from None
    except (CannotStart, StorageError) as error:
        raise click.ClickException(str(error)) from None


def _start(arguments: StartArguments) -> None:
    from ottla.server.node.configuration.files import environment_properties, read_properties_file
    from ottla.server.node.configuration.node_config import node_config, with_overrides
    from ottla.server.node.process import run_node
    from ottla.server.node.system.logging import configure_logging

    on_terminal = sys.stdout.isatty() and arguments.log_format == "text"
    configure_logging(arguments.log_format, level="WARN" if on_terminal else "INFO")

    def on_started(node: "Node") -> None:
        services = open_services(arguments, broker_addresses(node), node.config.log_dirs[0])
        if arguments.secure:
            services += f"  login    {export_line(node.config.log_dirs[0])}\n"
        warn_about_open_listeners(node.config)
        if on_terminal:
            (print_secure_welcome if arguments.secure else print_welcome)(node, services)
        else:
            (print_address if arguments.port == 0 else log_ready)(node, services)

    environment = environment_properties(os.environ) if arguments.environment else {}
    if arguments.properties_file is not None:
        from ottla.net.jaas_file import with_jaas_file

        properties = with_jaas_file(read_properties_file(arguments.properties_file) | environment, os.environ)
        config = node_config(with_overrides(properties, arguments.overrides))
        run_node(config, on_started=on_started, properties_file=arguments.properties_file)
        return

    from ottla.server.config.defaults import WITHOUT_FSYNC
    from ottla.server.node.first_start.quick_start import (
        choose_ports,
        format_on_first_use,
        metrics_properties,
        single_node_properties,
    )

    directory = _directory(arguments)
    user_settings = with_overrides(environment, arguments.overrides)
    if arguments.temporary:
        user_settings = {**WITHOUT_FSYNC, **user_settings}
    try:
        if arguments.nodes > 1:
            from ottla.server.node.local_cluster.processes import run_cluster

            run_cluster(
                directory,
                arguments.nodes,
                arguments.port,
                [f"{key}={value}" for key, value in user_settings.items()],
                arguments.log_format,
                lambda addresses: open_services(arguments, addresses, directory),
                metrics_port=first_metrics_port(arguments),
            )
            return

        ports = choose_ports(arguments.port, reserved=[port for _, port in requested_ports(arguments)])
        properties = single_node_properties(directory, ports) | metrics_properties(
            first_metrics_port(arguments)
        )
        if arguments.secure:
            properties |= _set_up_security(directory, ports)
        config = node_config(_with_user_settings(properties, user_settings))
        run_node(config, prepare=format_on_first_use, on_started=on_started)
    finally:
        if arguments.temporary:
            _remove(directory)


def _with_user_settings(defaults: dict[str, str], user_settings: dict[str, str]) -> dict[str, str]:
    """Merge the user's settings into a single node's defaults.

    The node remains its own controller, unless the user sets `process.roles`.
    """
    if "listeners" not in user_settings or "process.roles" in user_settings:
        return defaults | user_settings
    from shlex import quote

    from ottla.server.node.first_start.lone_controller import MissingControllerListener, controller_settings

    try:
        return defaults | user_settings | controller_settings(defaults, user_settings)
    except MissingControllerListener as error:
        options = " ".join(f"--override {quote(f'{key}={value}')}" for key, value in error.settings.items())
        raise click.ClickException(f"{error} Add these options: {options}") from None


def _set_up_security(directory: str, ports: "Ports") -> dict[str, str]:
    from ottla.server.node.first_start.secure_start import secure_properties
    from ottla.server.node.process import CannotStart
    from ottla.server.runtime.loop.clock import Clock

    try:
        return secure_properties(directory, ports, Clock().now().wall_ms)
    except OSError as error:
        raise CannotStart(f"Can't create the certificates: {error.strerror}: {error.filename}") from error


def _directory(arguments: StartArguments) -> str:
    """Create and return the data directory, so that it can be locked before anything is written."""
    from ottla.host.file_modes import DATA_DIRECTORY_MODE
    from ottla.server.node.process import CannotStart

    if arguments.temporary:
        from tempfile import mkdtemp

        return mkdtemp(prefix="ottla-")

    directory = arguments.directory or "data"
    try:
        os.makedirs(directory, DATA_DIRECTORY_MODE, exist_ok=True)
    except OSError as error:
        raise CannotStart(
            f"Can't create the directory {directory}: {error.strerror}. Choose another with --dir."
        ) from error
    return directory


def _remove(directory: str) -> None:
    from shutil import rmtree

    rmtree(directory, ignore_errors=True)
