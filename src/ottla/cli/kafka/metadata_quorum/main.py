"""`ottla metadata-quorum`: show and change the controller quorum (kafka-metadata-quorum.sh)."""

import sys
from pathlib import Path
from typing import Final

from ottla.cli.java.argparse4j.grammar import (
    Argument,
    ArgumentGroup,
    Command,
    ExclusiveGroup,
    Kind,
    ParsedArguments,
)
from ottla.cli.java.exceptions import Failure, TerseFailure, execution_failure, print_error
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_PROGRAM: Final = "kafka-metadata-quorum"
_DRY_RUN: Final = Argument(
    ("--dry-run",), "True if we should print what would be done, but not do it.", Kind.FLAG
)
_GRAMMAR: Final = Command(
    "This tool describes kraft metadata quorum status.",
    (
        ExclusiveGroup(
            (
                Argument(
                    ("--bootstrap-server",),
                    "A comma-separated list of host:port pairs to use for establishing the connection to the "
                    "Kafka cluster.",
                ),
                Argument(
                    ("--bootstrap-controller",),
                    "A comma-separated list of host:port pairs to use for establishing the connection to the "
                    "Kafka controllers.",
                ),
            ),
            required=True,
        ),
        Argument(
            ("--command-config",),
            "Property file containing configs to be passed to Admin Client. For add-controller, the file is "
            "used to specify the controller properties as well.",
        ),
    ),
    {
        "describe": Command(
            "Describe the metadata quorum info",
            (
                ArgumentGroup(
                    "Status",
                    (
                        Argument(
                            ("--status",),
                            "A short summary of the quorum status and the other provides detailed "
                            "information about the status of replication.",
                            Kind.FLAG,
                        ),
                    ),
                ),
                ArgumentGroup(
                    "Replication",
                    (
                        Argument(
                            ("--replication",),
                            "Detailed information about the status of replication",
                            Kind.FLAG,
                        ),
                        Argument(("--human-readable",), "Human-readable output", Kind.FLAG),
                    ),
                ),
            ),
        ),
        "add-controller": Command("Add a controller to the KRaft controller cluster", (_DRY_RUN,)),
        "remove-controller": Command(
            "Remove a controller from the KRaft controller cluster",
            (
                Argument(
                    ("--controller-id", "-i"),
                    "The id of the controller to remove.",
                    Kind.NUMBER,
                    required=True,
                ),
                Argument(
                    ("--controller-directory-id", "-d"),
                    "The directory ID of the controller to remove.",
                    required=True,
                ),
                _DRY_RUN,
                Argument(
                    ("--unregister",),
                    "If set, also unregister the controller after successfully removing it from the voter "
                    "set.",
                    Kind.FLAG,
                ),
            ),
        ),
    },
)


def run(arguments: list[str]) -> int:
    from ottla.cli.java.argparse4j.help_text import error_text
    from ottla.cli.java.argparse4j.parser import ArgumentFailure, HelpAsked, parse

    try:
        _run_action(parse(_PROGRAM, _GRAMMAR, arguments))
    except HelpAsked as help_:
        sys.stdout.write(str(help_))
    except ArgumentFailure as failure:
        sys.stderr.write(failure.usage + error_text(_PROGRAM, str(failure), failure.suggestions))
        return 1
    except TerseFailure as refusal:
        sys.stderr.write(f"{refusal}\n")
        return 1
    except (ApiError, CallTimedOut, ConfigException, Failure, UnsupportedVersion) as error:
        print_error(error)
        return 1
    return 0


def _run_action(given: ParsedArguments) -> None:
    from ottla.cli.kafka.metadata_quorum.report import print_replication, print_status
    from ottla.cli.kafka.metadata_quorum.voters import NewController, add, remove
    from ottla.cli.shared.cluster_connection import with_admin

    properties = _properties(given)
    _check(given)
    controllers = given.text("bootstrap-controller")
    dry_run = given.has("dry-run")

    async def run_action(cluster: Cluster) -> None:
        if given.command == "add-controller":
            await add(cluster, NewController(properties), dry_run=dry_run)
        elif given.command == "remove-controller":
            directory = given.text("controller-directory-id") or ""
            unregister = given.has("unregister")
            id_ = given.number("controller-id") or 0
            await remove(cluster, id_, directory, dry_run=dry_run, unregister=unregister)
        elif given.has("replication"):
            await print_replication(cluster, human_readable=given.has("human-readable"))
        else:
            await print_status(cluster)

    async def run_or_fail(cluster: Cluster) -> None:
        try:
            await run_action(cluster)
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            raise execution_failure(error) from error

    bootstrap = given.text("bootstrap-server") if controllers is None else controllers
    with_admin(bootstrap or "", properties, run_or_fail, uses_controllers=controllers is not None)


def _properties(given: ParsedArguments) -> dict[str, str]:
    from ottla.cli.shared.client_properties import read_properties

    path = given.text("command-config")
    if path is None:
        return {}
    if not Path(path).exists():
        raise TerseFailure(f"Properties file {path} does not exist.")
    return read_properties(path)


def _check(given: ParsedArguments) -> None:
    """Check rules that the grammar cannot express."""
    if given.command == "add-controller" and not given.has("command-config"):
        raise TerseFailure(
            "You must supply the configuration file of the controller you are adding when using "
            "add-controller."
        )
    if given.command != "describe":
        return
    if given.has("status") and given.has("replication"):
        raise TerseFailure(
            "Only one of --status or --replication should be specified with describe sub-command"
        )
    if given.has("status") and given.has("human-readable"):
        raise TerseFailure("The option --human-readable is only supported along with --replication")
    if not (given.has("status") or given.has("replication")):
        raise TerseFailure("One of --status or --replication must be specified with describe sub-command")
