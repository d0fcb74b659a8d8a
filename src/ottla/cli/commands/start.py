"""`ottla start`: run a node or a local cluster, with no configuration needed."""

import os
import sys
from types import SimpleNamespace
from typing import TYPE_CHECKING

import click

from ottla.cli.terminal.options import FILE, Decorator, override_option
from ottla.compiled import use_wide_build
from ottla.extras import check_server_is_installed
from ottla.host.standard_output import write_or_drop
from ottla.server.node.system.garbage_collection import freeze_new_objects

if TYPE_CHECKING:
    from ottla.server.node.configuration.node_config import NodeConfig
    from ottla.server.node.first_start.quick_start import Ports
    from ottla.server.node.node import Node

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
    """
    file = path if path and (path.lower().endswith(".properties") or os.path.isfile(path)) else None
    arguments = StartArguments(
        properties_file=file, overrides=["=".join(pair) for pair in overrides], **options
    )
    if path and not file:
        if arguments.directory is not None:
            raise click.UsageError("Specify either DIRECTORY or --dir.")
        arguments.directory = path

    _check(arguments)
    _check_ports(arguments)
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


def _check(arguments: StartArguments) -> None:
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


def _requested_ports(arguments: StartArguments) -> list[tuple[str, int]]:
    """Return every port that the command line asks for, along with its option."""
    client_port = 0 if arguments.properties_file else arguments.port
    ranges = (
        ("--port", client_port, arguments.nodes),
        ("--metrics-port", arguments.metrics_port, arguments.nodes),
        ("--registry-port", arguments.registry_port, 1),
        ("--console-port", arguments.console_port, 1),
    )
    return [(option, first + index) for option, first, count in ranges if first for index in range(count)]


def _check_ports(arguments: StartArguments) -> None:
    owners: dict[int, str] = {}
    for option, port in _requested_ports(arguments):
        if (owner := owners.setdefault(port, option)) != option:
            raise click.UsageError(f"{owner} and {option} both need port {port}. Change one of them.")


def _start(arguments: StartArguments) -> None:
    from ottla.server.node.configuration.files import environment_properties, read_properties_file
    from ottla.server.node.configuration.node_config import node_config, with_overrides
    from ottla.server.node.process import run_node
    from ottla.server.node.system.logging import configure_logging

    on_terminal = sys.stdout.isatty() and arguments.log_format == "text"
    configure_logging(arguments.log_format, level="WARN" if on_terminal else "INFO")

    def on_started(node: "Node") -> None:
        services = _open_services(arguments, _addresses(node), node.config.log_dirs[0])
        if arguments.secure:
            services += f"  login    {_export_line(node.config.log_dirs[0])}\n"
        _warn_about_open_listeners(node.config)
        if on_terminal:
            (_print_secure_welcome if arguments.secure else _print_welcome)(node, services)
        else:
            (_print_address if arguments.port == 0 else _log_ready)(node, services)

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
                lambda addresses: _open_services(arguments, addresses, directory),
                metrics_port=_metrics_port(arguments),
            )
            return

        ports = choose_ports(arguments.port, reserved=[port for _, port in _requested_ports(arguments)])
        properties = single_node_properties(directory, ports) | metrics_properties(_metrics_port(arguments))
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


def _warn_about_open_listeners(config: "NodeConfig") -> None:
    """Warn about listeners that other machines may be able to reach without authenticating."""
    from ottla.net.listening import is_loopback

    for listener in config.listeners:
        if not is_loopback(listener.host):
            import logging

            from ottla.server.node.first_start.lone_controller import needs_login

            if not needs_login(config.values, listener.name, listener.security_protocol):
                logging.getLogger("kafka.server.KafkaRaftServer").warning(
                    "The listener %s at %s:%d doesn't require authentication, so any machine that can "
                    "reach it can connect. Keep it on a trusted network, or see "
                    "docs/operations/security.md.",
                    listener.name,
                    listener.host or "0.0.0.0",
                    listener.port,
                )


def _open_services(start_arguments: StartArguments, brokers: list[str], directory: str) -> str:
    """Open the console and schema registry ports, and return the lines that show their URLs."""
    uses_defaults = (
        start_arguments.port == 9092
        and start_arguments.properties_file is None
        and not start_arguments.environment
    )
    registry_port = (
        8081 * uses_defaults if start_arguments.registry_port is None else start_arguments.registry_port
    )
    console_port = (
        9021 * uses_defaults if start_arguments.console_port is None else start_arguments.console_port
    )
    if not brokers or not (registry_port or console_port or start_arguments.secure):
        return ""

    from ottla.cli.local_node.on_demand import serve_on_demand

    shared = [f"--bootstrap-server={','.join(brokers)}"]
    if start_arguments.secure:
        from ottla.server.node.first_start.secure_start import CLIENT_FILE, KEYS_FILE

        shared += [f"--command-config={directory}/{CLIENT_FILE}"]
        shared += [f"--override=ssl.keystore.location={directory}/{KEYS_FILE}"]

    def serve(command: str, port: int, *more: str) -> str:
        url = f"{'https' if start_arguments.secure else 'http'}://localhost:{port}"
        arguments = [*shared, f"--override=listeners={url}", *more]
        return url if port and serve_on_demand(command, port, arguments) else ""

    registry = serve("registry", registry_port)
    if start_arguments.secure:
        _update_client_file(directory, brokers[0], registry)

    options = [f"--registry={registry or 'none'}", f"--override=audit.file={directory}/console-audit.log"]
    if not start_arguments.secure:  # otherwise, the user can name a worker in the client file
        options.append(f"--connect={'http://localhost:8083' if uses_defaults else 'none'}")
    console = serve("console", console_port, *options)
    return "".join(f"  {name}  {url}\n" for name, url in (("console", console), ("schemas", registry)) if url)


def _update_client_file(directory: str, bootstrap: str, registry_url: str) -> None:
    """Record the node's addresses in the client file, or log a warning if it isn't writable."""
    import logging

    from ottla.server.node.first_start.client_file import update_client_file
    from ottla.server.node.first_start.secure_start import CLIENT_FILE

    path = f"{directory}/{CLIENT_FILE}"
    try:
        update_client_file(path, bootstrap=bootstrap, registry_url=registry_url or "none")
    except OSError as error:
        logging.getLogger("kafka.server.KafkaRaftServer").warning(
            "Can't update the addresses in %s: %s.", path, error.strerror
        )


def _metrics_port(arguments: StartArguments) -> int:
    """Return the first node's metrics port, or 0 if metrics are disabled.

    The metrics endpoint has no authentication, so `--secure` disables it by default.
    """
    uses_defaults = arguments.port == 9092 and not arguments.environment and not arguments.secure
    return 9404 * uses_defaults if arguments.metrics_port is None else arguments.metrics_port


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


def _print_address(node: "Node", services: str) -> None:
    """Print the bootstrap address, so that a program that asked for a free port can find the node."""
    _log_ready(node, services)
    write_or_drop(f"bootstrap.servers={','.join(_addresses(node))}\n")


def _log_ready(node: "Node", services: str) -> None:
    """Log that the node is ready, as a one-line version of the message shown on a terminal."""
    import logging

    if "broker" in node.config.roles:
        parts = [_ready_line(node), *(" ".join(line.split()) for line in services.splitlines())]
        logging.getLogger("kafka.server.KafkaRaftServer").info("%s", "; ".join(parts))


def _ready_line(node: "Node") -> str:
    from ottla import __version__

    return f"Ottla {__version__} is ready: Kafka clients connect to {', '.join(_addresses(node))}"


def _addresses(node: "Node") -> list[str]:
    return [
        f"{listener.host}:{listener.port}" for listener in node.config.advertised if listener.kind == "broker"
    ]


def _print_welcome(node: "Node", services: str) -> None:
    """Print addresses and hints for a user at a terminal."""
    from ottla.server.node.first_start.quick_start import format_metrics_urls

    services += format_metrics_urls([node.config])
    write_or_drop(
        f"{_ready_line(node)}\n{services}  data     {', '.join(node.config.log_dirs)}\n  stop     Ctrl-C\n"
    )


def _print_secure_welcome(node: "Node", services: str) -> None:
    """Print how to connect to a node that requires authentication, and how to add users."""
    from ottla.ottla_command import ottla_command

    _print_welcome(node, services)
    write_or_drop(
        "\nRun the export line in another terminal. Then you can:\n"
        f"List topics:  {ottla_command('topics', 'list')}\n"
        f"Add a user:   {ottla_command('users', 'create', 'alice')}\n"
    )


def _export_line(directory: str) -> str:
    """Return the shell command that makes Ottla's commands use the node's client file."""
    from ottla.ottla_command import shell_command
    from ottla.server.node.first_start.secure_start import CLIENT_FILE

    return f"export OTTLA_COMMAND_CONFIG={shell_command(os.path.abspath(f'{directory}/{CLIENT_FILE}'))}"
