"""`ottla cluster-tool`: show a cluster's id, endpoints and APIs, and unregister nodes (kafka-cluster.sh)."""

import sys
from argparse import Namespace

from ottla.cli.java.exceptions import IllegalArgument, JavaException, ToolExit, print_error
from ottla.cli.tool_formats.tool_parser import ToolParser, int32, with_full_command
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_COMMANDS = {
    "cluster-id": "Get information about the ID of a cluster.",
    "unregister": "Unregister a broker.",
    "unregister-controller": "Unregister a controller.",
    "list-endpoints": "List endpoints",
    "api-versions": "Get information about the api versions of the brokers or controllers.",
}


def run(arguments: list[str]) -> int:
    try:
        return _run_action(_parse(arguments))
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1


def _parse(arguments: list[str]) -> Namespace:
    parser = ToolParser("kafka-cluster", description="The Kafka cluster tool.")
    subparsers = parser.add_subparsers(dest="command", required=True)
    commands = {name: subparsers.add_parser(name, help=about) for name, about in _COMMANDS.items()}

    for command in commands.values():
        _add_connection_options(command)
    for name, node in (("unregister", "broker"), ("unregister-controller", "controller")):
        commands[name].add_argument("--id", "-i", type=int32, required=True, help=f"The ID of the {node}.")
    commands["list-endpoints"].add_argument(
        "--include-fenced-brokers", action="store_true", help="Also list the fenced brokers."
    )

    args = parser.parse(with_full_command(arguments, commands))
    if args.config is not None and args.command_config is not None:
        raise JavaException(
            "--config and --command-config cannot be specified together.",
            "net.sourceforge.argparse4j.inf.ArgumentParserException",
        )
    return args


def _add_connection_options(command: ToolParser) -> None:
    bootstrap = command.add_mutually_exclusive_group(required=True)
    bootstrap.add_argument("--bootstrap-server", "-b", help="A list of host:port pairs of brokers.")
    bootstrap.add_argument("--bootstrap-controller", "-C", help="A list of host:port pairs of controllers.")
    command.add_argument("--config", help="(DEPRECATED) Use --command-config instead.")
    command.add_argument("--command-config", "-c", help="Config properties file for the Admin client.")


def _run_action(args: Namespace) -> int:
    from ottla.cli.clients.client_properties import read_properties
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.cli.kafka.cluster import report

    if args.config is not None:
        sys.stdout.write(
            "Option --config has been deprecated and will be removed in a future version. "
            "Use --command-config instead.\n"
        )

    config = args.config or args.command_config
    properties = {} if config is None else read_properties(config)
    controllers = args.bootstrap_controller

    async def run_action(cluster: Cluster) -> int:
        if args.command == "cluster-id":
            await report.print_cluster_id(cluster)
        elif args.command == "unregister":
            await report.unregister(cluster, args.id)
        elif args.command == "unregister-controller":
            await report.unregister(cluster, args.id, controller=True)
        elif args.command == "api-versions":
            await report.print_api_versions(cluster)
        else:
            fenced = args.include_fenced_brokers
            if fenced and controllers is not None:
                raise IllegalArgument(
                    "The option --include-fenced-brokers is only supported with --bootstrap-server option"
                )
            await report.list_endpoints(cluster, fenced=fenced)
        return 0

    bootstrap = args.bootstrap_server if controllers is None else controllers
    return with_admin(bootstrap or "", properties, run_action, uses_controllers=controllers is not None)
