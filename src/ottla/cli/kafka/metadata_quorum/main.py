"""`ottla metadata-quorum`: show and change the controller quorum (kafka-metadata-quorum.sh)."""

import sys
from argparse import Namespace
from pathlib import Path

from ottla.cli.java.exceptions import JavaException, TerseFailure, ToolExit, execution_failure, print_error
from ottla.cli.tool_formats.tool_parser import ToolParser, int32, with_full_command
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion


def run(arguments: list[str]) -> int:
    try:
        _run_action(_parse(arguments))
    except ToolExit as ended:
        return ended.code
    except TerseFailure as refusal:
        sys.stderr.write(f"{refusal}\n")
        return 1
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1
    return 0


def _parse(arguments: list[str]) -> Namespace:
    parser = ToolParser(
        "kafka-metadata-quorum", description="This tool describes kraft metadata quorum status."
    )
    bootstrap = parser.add_mutually_exclusive_group(required=True)
    bootstrap.add_argument("--bootstrap-server", help="A list of host:port pairs of brokers.")
    bootstrap.add_argument("--bootstrap-controller", help="A list of host:port pairs of controllers.")
    parser.add_argument(
        "--command-config",
        help="Config properties file for the Admin client. For add-controller, it must also contain the "
        "controller's properties.",
    )
    commands = parser.add_subparsers(dest="command", required=True)

    describe = commands.add_parser("describe", help="Describe the metadata quorum info")
    describe.add_argument("--status", action="store_true", help="A short summary of the quorum status.")
    describe.add_argument("--replication", action="store_true", help="The status of each replica.")
    describe.add_argument("--human-readable", action="store_true", help="Human-readable output.")

    add = commands.add_parser("add-controller", help="Add a controller to the KRaft controller cluster")
    remove = commands.add_parser(
        "remove-controller", help="Remove a controller from the KRaft controller cluster"
    )
    remove.add_argument("--controller-id", "-i", type=int32, required=True, help="The id of the controller.")
    remove.add_argument("--controller-directory-id", "-d", required=True, help="Its directory ID.")
    remove.add_argument("--unregister", action="store_true", help="Also unregister it after the removal.")

    for command in (add, remove):
        command.add_argument("--dry-run", action="store_true", help="Only print what would be done.")
    return parser.parse(with_full_command(arguments, commands.choices), help_code=0)


def _run_action(given: Namespace) -> None:
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.cli.kafka.metadata_quorum.report import print_replication, print_status
    from ottla.cli.kafka.metadata_quorum.voters import NewController, add, remove

    properties = _properties(given)
    _check(given)
    controllers = given.bootstrap_controller

    async def run_action(cluster: Cluster) -> None:
        if given.command == "add-controller":
            await add(cluster, NewController(properties), dry_run=given.dry_run)
        elif given.command == "remove-controller":
            await remove(
                cluster,
                given.controller_id,
                given.controller_directory_id,
                dry_run=given.dry_run,
                unregister=given.unregister,
            )
        elif given.replication:
            await print_replication(cluster, human_readable=given.human_readable)
        else:
            await print_status(cluster)

    async def run_or_fail(cluster: Cluster) -> None:
        try:
            await run_action(cluster)
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            raise execution_failure(error) from error

    bootstrap = given.bootstrap_server if controllers is None else controllers
    with_admin(bootstrap or "", properties, run_or_fail, uses_controllers=controllers is not None)


def _properties(given: Namespace) -> dict[str, str]:
    from ottla.cli.clients.client_properties import read_properties

    path = given.command_config
    if path is None:
        return {}
    if not Path(path).exists():
        raise TerseFailure(f"Properties file {path} does not exist.")
    return read_properties(path)


def _check(given: Namespace) -> None:
    """Check the argument combinations that argparse can't express."""
    if given.command == "add-controller" and given.command_config is None:
        raise TerseFailure(
            "You must supply the configuration file of the controller you are adding when using "
            "add-controller."
        )

    if given.command != "describe":
        return
    if given.status and given.replication:
        raise TerseFailure(
            "Only one of --status or --replication should be specified with describe sub-command"
        )
    if given.status and given.human_readable:
        raise TerseFailure("The option --human-readable is only supported along with --replication")
    if not (given.status or given.replication):
        raise TerseFailure("One of --status or --replication must be specified with describe sub-command")
