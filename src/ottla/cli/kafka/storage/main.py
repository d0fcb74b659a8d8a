"""`ottla storage`: format log directories and show their state (kafka-storage.sh)."""

import sys
from typing import Final

from ottla.cli.java.argparse4j.grammar import Argument, Command, ExclusiveGroup, Kind, ParsedArguments
from ottla.cli.java.argparse4j.help_text import error_text
from ottla.cli.java.argparse4j.parser import ArgumentFailure, HelpAsked, parse
from ottla.config.config_exception import ConfigException
from ottla.host.entropy import SystemEntropy
from ottla.protocol.uuid import uuid_text
from ottla.server.node.configuration.files import file_properties
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.first_start.formatting import format_node
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.storage.storage_info import storage_info
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock

_PROGRAM: Final = "kafka-storage"
_CONFIG: Final = Argument(("--config", "-c"), "The Kafka configuration file.", required=True)
_RELEASE = ("--release-version", "-r")
_FEATURE = ("--feature", "-f")
_FORMAT: Final = (
    _CONFIG,
    Argument(("--cluster-id", "-t"), "The id of the cluster, as random-uuid prints one.", required=True),
    Argument(("--add-scram", "-S"), "Credentials of an initial user.", Kind.LIST),
    Argument(("--ignore-formatted", "-g"), "Skip directories that are formatted.", Kind.FLAG),
    Argument(_RELEASE, "The release whose metadata.version the cluster starts with."),
    Argument(_FEATURE, "The level of one feature: feature=level.", Kind.LIST),
    ExclusiveGroup(
        (
            Argument(("--standalone", "-s"), "This controller is the only initial voter.", Kind.FLAG),
            Argument(("--no-initial-controllers", "-N"), "This node joins a quorum later.", Kind.FLAG),
            Argument(("--initial-controllers", "-I"), "The quorum: id@host:port:directory, and so on."),
        )
    ),
)
_GRAMMAR: Final = Command(
    "The Kafka storage tool.",
    commands={
        "info": Command("Show the state of this node's log directories.", (_CONFIG,)),
        "format": Command("Prepare the log directories of this node for their first use.", _FORMAT),
        "version-mapping": Command(
            "Show the levels of all features in a release.",
            (Argument(_RELEASE, "The release, or its metadata.version."),),
        ),
        "feature-dependencies": Command(
            "Show what levels of features depend on.",
            (Argument(_FEATURE, "A feature and its level: feature=level.", Kind.LIST, required=True),),
        ),
        "random-uuid": Command("Print an id for a new cluster."),
    },
)


def run(arguments: list[str]) -> int:
    """Return 0, or 1 for errors and problems, like Kafka's tool."""
    try:
        return _run(parse(_PROGRAM, _GRAMMAR, arguments))
    except HelpAsked as help_:
        sys.stdout.write(str(help_))
        return 0
    except ArgumentFailure as failure:
        sys.stderr.write(failure.usage + error_text(_PROGRAM, str(failure), failure.suggestions))
    except StorageError as error:
        sys.stderr.write(f"{error}\n")
    except ConfigException as error:
        sys.stderr.write(f"{error.sentence}\n")
    except OSError as error:
        sys.stderr.write(f"{error.strerror}: {error.filename}\n")
    return 1


def _run(given: ParsedArguments) -> int:
    match given.command:
        case "random-uuid":
            _print_line(uuid_text(SystemEntropy().uuid()))
        case "version-mapping":
            from ottla.cli.kafka.storage.feature_tables import version_mapping

            for line in version_mapping(given.text("release-version")):
                _print_line(line)
        case "feature-dependencies":
            from ottla.cli.kafka.storage.feature_tables import dependencies

            for argument in given.texts("feature"):
                for line in dependencies(argument):
                    _print_line(line)
        case "info":
            config = _config(given)
            directories = (*config.log_dirs, config.metadata_log_dir)
            return storage_info(directories, _disk(), _print_line, has_process_roles=bool(config.roles))
        case _:
            _format(given, _config(given))
    return 0


def _format(given: ParsedArguments, config: NodeConfig) -> None:
    options = FormatOptions(
        cluster_id=given.text("cluster-id") or "",
        standalone=given.has("standalone"),
        initial_controllers=given.text("initial-controllers"),
        no_initial_controllers=given.has("no-initial-controllers"),
        ignore_formatted=given.has("ignore-formatted"),
        release_version=given.text("release-version"),
        features=given.texts("feature"),
        add_scram=given.texts("add-scram"),
    )
    format_node(config, options, _disk(), SystemEntropy(), Clock().now().wall_ms, _print_line)


def _config(given: ParsedArguments) -> NodeConfig:
    path = given.text("config")
    assert path is not None, "the command line requires it"
    return node_config(file_properties(path))


def _disk() -> LocalDisk:
    def failed(path: str, error: OSError) -> None:
        sys.stderr.write(f"Can't remove {path}: {error}\n")

    return LocalDisk(failed)


def _print_line(line: str) -> None:
    sys.stdout.write(f"{line}\n")
