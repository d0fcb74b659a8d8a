"""`ottla transactions-tool`: analyze transactions and abort hanging ones (kafka-transactions.sh)."""

import sys
from pathlib import Path
from typing import Final

from ottla.cli.java.argparse4j.grammar import Argument, ArgumentGroup, Command, Kind, ParsedArguments
from ottla.cli.java.exceptions import Failure, print_error
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_PROGRAM: Final = "kafka-transactions.sh"
_TOPIC: Final = Argument(("--topic",), "topic name", required=True)
_PARTITION: Final = Argument(("--partition",), "partition number", Kind.NUMBER, required=True)
_GRAMMAR: Final = Command(
    "This tool is used to analyze the transactional state of producers in the cluster. It can be used to "
    "detect and recover from hanging transactions.",
    (
        Argument(("-v", "--version"), "show the version of this Kafka distribution and exit", Kind.VERSION),
        Argument(
            ("--command-config",),
            "property file containing configs to be passed to admin client",
            metavar="FILE",
        ),
        Argument(
            ("--bootstrap-server",),
            "hostname and port for the broker to connect to, in the form `host:port`  (multiple "
            "comma-separated entries can be given)",
            required=True,
            metavar="host:port",
        ),
    ),
    {
        "list": Command(
            "list transactions",
            (
                Argument(
                    ("--duration-filter",),
                    "Duration (in millis) to filter by: if < 0, all transactions will be returned; "
                    "otherwise, only transactions running longer than this duration will be returned",
                    Kind.LONG,
                ),
                Argument(
                    ("--transactional-id-pattern",),
                    "Transactional id regular expression pattern to filter by",
                ),
            ),
        ),
        "describe": Command(
            "describe the state of an active transactional-id",
            (Argument(("--transactional-id",), "transactional id", required=True),),
            description="Describe the state of an active transactional-id.",
        ),
        "describe-producers": Command(
            "describe the states of active producers for a topic partition",
            (
                Argument(
                    ("--broker-id",),
                    "optional broker id to describe the producer state on a specific replica",
                    Kind.NUMBER,
                ),
                _TOPIC,
                _PARTITION,
            ),
        ),
        "abort": Command(
            "abort a hanging transaction (requires administrative privileges)",
            (
                _TOPIC,
                _PARTITION,
                ArgumentGroup(
                    "Brokers on versions 3.0 and above",
                    (Argument(("--start-offset",), "start offset of the transaction to abort", Kind.LONG),),
                    "For newer brokers, only the start offset of the transaction to be aborted is required",
                ),
                ArgumentGroup(
                    "Brokers on versions older than 3.0",
                    (
                        Argument(("--producer-id",), "producer id", Kind.LONG),
                        Argument(("--producer-epoch",), "producer epoch", Kind.NUMBER),
                        Argument(("--coordinator-epoch",), "coordinator epoch", Kind.NUMBER),
                    ),
                    "For older brokers, you must provide all of these arguments",
                ),
            ),
        ),
        "find-hanging": Command(
            "find hanging transactions",
            (
                Argument(("--broker-id",), "broker id to search for hanging transactions", Kind.NUMBER),
                Argument(
                    ("--max-transaction-timeout",),
                    "maximum transaction timeout in minutes to limit the scope of the search (15 minutes by "
                    "default)",
                    Kind.NUMBER,
                ),
                Argument(
                    ("--topic",), "topic name to limit search to (required if --partition is specified)"
                ),
                Argument(("--partition",), "partition number", Kind.NUMBER),
            ),
        ),
        "forceTerminateTransaction": Command(
            "Force abort an ongoing transaction on transactionalId (requires administrative privileges)",
            (Argument(("--transactionalId",), "transactional id", required=True),),
        ),
    },
    metavar="COMMAND",
)


def run(arguments: list[str]) -> int:
    from ottla.cli.java.argparse4j.help_text import error_text
    from ottla.cli.java.argparse4j.parser import ArgumentFailure, HelpAsked, parse
    from ottla.cli.kafka.transactions.commands import Refused

    try:
        _run_action(parse(_PROGRAM, _GRAMMAR, arguments))
    except HelpAsked as help_:
        sys.stdout.write(str(help_))
        return help_.code
    except ArgumentFailure as failure:
        sys.stderr.write(failure.usage + error_text(_PROGRAM, str(failure), failure.suggestions))
        return 1
    except Refused as refusal:
        sys.stderr.write(f"{refusal}\n")
        return 1
    except (ApiError, CallTimedOut, ConfigException, Failure, UnsupportedVersion) as error:
        print_error(error)
        return 1
    return 0


def _run_action(given: ParsedArguments) -> None:
    from ottla.cli.kafka.transactions.commands import COMMANDS, Refused
    from ottla.cli.shared.client_properties import read_properties
    from ottla.cli.shared.cluster_connection import with_admin

    config = given.text("command-config")
    if config is not None and not Path(config).exists():
        raise Refused("Failed to load admin client properties")

    async def run_action(cluster: Cluster) -> None:
        sys.stdout.writelines(await COMMANDS[given.command](cluster, given))

    properties = {} if config is None else read_properties(config)
    with_admin(given.text("bootstrap-server") or "", properties, run_action)
