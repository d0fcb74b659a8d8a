"""`ottla transactions-tool`: analyze transactions and abort hanging ones (kafka-transactions.sh)."""

import sys
from argparse import Action, Namespace
from pathlib import Path
from typing import Final, NoReturn

from ottla import KAFKA_VERSION
from ottla.cli.java.exceptions import JavaException, ToolExit, print_error
from ottla.cli.tool_formats.tool_parser import ToolParser, int32, int64, with_full_command
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_COMMANDS: Final = {
    "list": "list transactions",
    "describe": "describe the state of an active transactional-id",
    "describe-producers": "describe the states of active producers for a topic partition",
    "abort": "abort a hanging transaction (requires administrative privileges)",
    "find-hanging": "find hanging transactions",
    "forceTerminateTransaction": "abort an ongoing transaction (requires administrative privileges)",
}


class _PrintVersion(Action):
    """Implements `--version`, which exits with code 0, unlike `--help`."""

    def __call__(self, *_: object, **__: object) -> NoReturn:
        sys.stdout.write(f"{KAFKA_VERSION} (Commit:unknown)\n")
        raise ToolExit(0)


def run(arguments: list[str]) -> int:
    from ottla.cli.kafka.transactions.commands import TransactionCommandRefused

    try:
        _run_action(_parser().parse(with_full_command(arguments, _COMMANDS)))
    except ToolExit as ended:
        return ended.code
    except TransactionCommandRefused as refusal:
        sys.stderr.write(f"{refusal}\n")
        return 1
    except (ApiError, CallTimedOut, ConfigException, JavaException, UnsupportedVersion) as error:
        print_error(error)
        return 1
    return 0


def _parser() -> ToolParser:
    parser = ToolParser(
        "kafka-transactions.sh",
        description="This tool is used to analyze the transactional state of producers in the cluster. It "
        "can be used to detect and recover from hanging transactions.",
    )
    add = parser.add_argument
    add("-v", "--version", action=_PrintVersion, nargs=0, help="show the version of Kafka and exit")
    add("--command-config", metavar="FILE", help="config properties file for the admin client")
    add("--bootstrap-server", metavar="host:port", required=True, help="brokers, separated by commas")
    subparsers = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    commands = {name: subparsers.add_parser(name, help=about) for name, about in _COMMANDS.items()}

    add = commands["list"].add_argument
    add(
        "--duration-filter",
        type=int64,
        help="list only transactions running longer than this (in ms), or all if negative",
    )
    add("--transactional-id-pattern", help="only transactional ids that match this regular expression")

    commands["describe"].add_argument("--transactional-id", required=True, help="transactional id")
    commands["forceTerminateTransaction"].add_argument(
        "--transactionalId", dest="transactional_id", required=True, help="transactional id"
    )

    for name in ("describe-producers", "abort"):
        commands[name].add_argument("--topic", required=True, help="topic name")
        commands[name].add_argument("--partition", type=int32, required=True, help="partition number")
    commands["describe-producers"].add_argument("--broker-id", type=int32, help="the replica to ask")

    add = commands["abort"].add_argument_group("For brokers on versions 3.0 and above").add_argument
    add("--start-offset", type=int64, help="start offset of the transaction to abort")
    add = (
        commands["abort"]
        .add_argument_group("For older brokers, you must provide all of these arguments")
        .add_argument
    )
    add("--producer-id", type=int64, help="producer id")
    add("--producer-epoch", type=int32, help="producer epoch")
    add("--coordinator-epoch", type=int32, help="coordinator epoch")

    add = commands["find-hanging"].add_argument
    add("--broker-id", type=int32, help="broker id to search for hanging transactions")
    add("--max-transaction-timeout", type=int32, default=15, help="in minutes (default: 15)")
    add("--topic", help="topic name to limit search to (required if --partition is specified)")
    add("--partition", type=int32, help="partition number")
    return parser


def _run_action(given: Namespace) -> None:
    from ottla.cli.clients.client_properties import read_properties
    from ottla.cli.clients.cluster_connection import with_admin
    from ottla.cli.kafka.transactions.commands import COMMANDS, TransactionCommandRefused

    config = given.command_config
    if config is not None and not Path(config).exists():
        raise TransactionCommandRefused("Failed to load admin client properties")

    async def run_action(cluster: Cluster) -> None:
        sys.stdout.writelines(await COMMANDS[given.command](cluster, given))

    properties = {} if config is None else read_properties(config)
    with_admin(given.bootstrap_server, properties, run_action)
