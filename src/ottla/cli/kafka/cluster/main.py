"""`ottla cluster-tool`: show a cluster's id, endpoints and APIs, and unregister nodes (kafka-cluster.sh)."""

import sys

from ottla.cli.java.argparse4j.grammar import Argument, Command, ExclusiveGroup, Kind, ParsedArguments
from ottla.cli.java.exceptions import Ended, Failure, IllegalArgument, print_error
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_PROGRAM = "kafka-cluster"
_CONNECTION = (
    ExclusiveGroup(
        (
            Argument(
                ("--bootstrap-server", "-b"),
                "A list of host/port pairs to use for establishing the connection to the Kafka cluster.",
            ),
            Argument(
                ("--bootstrap-controller", "-C"),
                "A list of host/port pairs to use for establishing the connection to the KRaft controllers.",
            ),
        ),
        required=True,
    ),
    Argument(
        ("--config",),
        "(DEPRECATED) A property file containing configurations for the Admin client. "
        "This option will be removed in a future version. Use --command-config instead.",
    ),
    Argument(("--command-config", "-c"), "Config properties file for the Admin client."),
)
_GRAMMAR = Command(
    "The Kafka cluster tool.",
    commands={
        "cluster-id": Command("Get information about the ID of a cluster.", _CONNECTION),
        "unregister": Command(
            "Unregister a broker.",
            (
                *_CONNECTION,
                Argument(("--id", "-i"), "The ID of the broker to unregister.", Kind.NUMBER, required=True),
            ),
        ),
        "unregister-controller": Command(
            "Unregister a controller.",
            (
                *_CONNECTION,
                Argument(
                    ("--id", "-i"), "The ID of the controller to unregister.", Kind.NUMBER, required=True
                ),
            ),
        ),
        "list-endpoints": Command(
            "List endpoints",
            (
                *_CONNECTION,
                Argument(
                    ("--include-fenced-brokers",),
                    "Whether to include fenced brokers when listing broker endpoints",
                    Kind.FLAG,
                ),
            ),
        ),
        "api-versions": Command(
            "Get information about the api versions of the brokers or controllers.", _CONNECTION
        ),
    },
)


def run(arguments: list[str]) -> int:
    from ottla.cli.java.argparse4j.parser import ArgumentFailure

    try:
        return _run_action(_given(arguments))
    except Ended as ended:
        return ended.code
    except (ApiError, ArgumentFailure, CallTimedOut, ConfigException, Failure, UnsupportedVersion) as error:
        print_error(error)
        return 1


def _given(arguments: list[str]) -> ParsedArguments:
    from ottla.cli.java.argparse4j.help_text import error_text
    from ottla.cli.java.argparse4j.parser import ArgumentFailure, HelpAsked, parse

    try:
        given = parse(_PROGRAM, _GRAMMAR, arguments)
    except HelpAsked as help_:
        sys.stdout.write(str(help_))
        raise Ended(1) from None
    except ArgumentFailure as failure:
        sys.stderr.write(failure.usage + error_text(_PROGRAM, str(failure), failure.suggestions))
        raise Ended(1) from None
    if given.has("config") and given.has("command-config"):
        raise ArgumentFailure("--config and --command-config cannot be specified together.")
    return given


def _run_action(given: ParsedArguments) -> int:
    from ottla.cli.kafka.cluster import report
    from ottla.cli.shared.client_properties import read_properties
    from ottla.cli.shared.cluster_connection import with_admin

    if given.has("config"):
        sys.stdout.write(
            "Option --config has been deprecated and will be removed in a future version. "
            "Use --command-config instead.\n"
        )
    config = given.text("config") or given.text("command-config")
    properties = {} if config is None else read_properties(config)
    controllers = given.text("bootstrap-controller")

    async def run_action(cluster: Cluster) -> int:
        if given.command == "cluster-id":
            await report.print_cluster_id(cluster)
        elif given.command == "unregister":
            await report.unregister(cluster, given.number("id") or 0)
        elif given.command == "unregister-controller":
            await report.unregister(cluster, given.number("id") or 0, controller=True)
        elif given.command == "api-versions":
            await report.print_api_versions(cluster)
        else:
            fenced = given.has("include-fenced-brokers")
            if fenced and controllers is not None:
                raise IllegalArgument(
                    "The option --include-fenced-brokers is only supported with --bootstrap-server option"
                )
            await report.list_endpoints(cluster, fenced=fenced)
        return 0

    bootstrap = given.text("bootstrap-server") if controllers is None else controllers
    return with_admin(bootstrap or "", properties, run_action, uses_controllers=controllers is not None)
