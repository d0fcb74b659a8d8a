"""`ottla features`: show and change a cluster's feature levels (kafka-features.sh)."""

import sys
from argparse import Namespace
from typing import Final

from ottla.cli.java.exceptions import JavaException, ToolExit, execution_failure, message_of
from ottla.cli.tool_formats.tool_parser import ToolParser, int32, with_full_command
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_COMMANDS: Final = {
    "describe": "Describes the current active feature flags.",
    "upgrade": "Upgrade one or more feature flags.",
    "downgrade": "Downgrade one or more feature flags.",
    "disable": "Disable one or more feature flags. This is the same as downgrading the version to zero.",
    "version-mapping": "Look up the corresponding features for a given metadata version.",
    "feature-dependencies": "Look up dependencies for a given feature version.",
}
_FEATURE: Final = "A feature and its level, such as metadata.version=5. The option can be repeated."


def run(arguments: list[str]) -> int:
    parser = _parser()
    try:
        return _execute(parser, parser.parse(with_full_command(arguments, _COMMANDS), help_code=0))
    except ToolExit as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        sys.stderr.write(f"{message_of(error)}\n")
        return 1


def _parser() -> ToolParser:
    parser = ToolParser("kafka-features", description="This tool manages feature flags in Kafka.")
    bootstrap = parser.add_mutually_exclusive_group()
    bootstrap.add_argument("--bootstrap-server", help="A list of host:port pairs of brokers.")
    bootstrap.add_argument("--bootstrap-controller", help="A list of host:port pairs of controllers.")
    parser.add_argument("--command-config", help="Config properties file for the Admin client.")
    subparsers = parser.add_subparsers(dest="command", required=True)
    commands = {name: subparsers.add_parser(name, help=about) for name, about in _COMMANDS.items()}

    commands["describe"].add_argument(
        "--node-id", type=int32, help="The node to ask. Default: any broker or controller."
    )

    for verb in ("upgrade", "downgrade"):
        commands[verb].add_argument(
            "--metadata", help=f"(DEPRECATED) The level to {verb} the metadata to, such as 3.3-IV3."
        )
        commands[verb].add_argument(
            "--release-version",
            help=f"The release to {verb} all features to, such as 3.9-IV0. See version-mapping.",
        )
        commands[verb].add_argument("--feature", action="append", default=[], help=_FEATURE)
    commands["disable"].add_argument(
        "--feature", action="append", default=[], help="A feature flag to disable."
    )

    for verb in ("downgrade", "disable"):
        commands[verb].add_argument(
            "--unsafe", action="store_true", help="Proceed even if it may destroy metadata forever."
        )
    for verb in ("upgrade", "downgrade", "disable"):
        commands[verb].add_argument(
            "--dry-run", action="store_true", help="Validate the change, but do not perform it."
        )

    commands["version-mapping"].add_argument(
        "--release-version", help="3.3-IV3 or later. Default: the latest stable one."
    )
    commands["feature-dependencies"].add_argument("--feature", action="append", required=True, help=_FEATURE)
    return parser


def _execute(parser: ToolParser, args: Namespace) -> int:
    from ottla.cli.kafka.features.tables import dependency_lines, mapping_lines

    if args.command == "version-mapping":
        sys.stdout.writelines(f"{line}\n" for line in mapping_lines(args.release_version))
        return 0
    if args.command == "feature-dependencies":
        for feature in args.feature:
            sys.stdout.writelines(f"{line}\n" for line in dependency_lines(feature))
        return 0
    return _run_action(parser, args)


def _run_action(parser: ToolParser, args: Namespace) -> int:
    from ottla.cli.clients.client_properties import read_properties
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.cli.kafka.features.report import describe
    from ottla.cli.kafka.features.update import update

    config = args.command_config
    properties = {} if config is None else read_properties(config)
    controllers = args.bootstrap_controller
    bootstrap = args.bootstrap_server if controllers is None else controllers
    if bootstrap is None:
        parser.error("You must specify either --bootstrap-controller or --bootstrap-server.")

    async def run_action(cluster: Cluster) -> int:
        if args.command != "describe":
            await update(cluster, args)
            return 0
        try:
            await describe(cluster, args.node_id)
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            raise execution_failure(error) from error
        return 0

    return with_admin(bootstrap, properties, run_action, uses_controllers=controllers is not None)
