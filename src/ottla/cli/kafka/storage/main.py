"""`ottla storage`: format log directories and show their state (kafka-storage.sh)."""

import sys

from ottla.cli.kafka.storage.command_line import (
    PROGRAM,
    CommandLineError,
    ParsedArguments,
    command_of,
    help_of,
    parse,
    usage_of,
)
from ottla.net.system_entropy import SystemEntropy
from ottla.protocol.config_exception import ConfigException
from ottla.protocol.uuid import uuid_text
from ottla.server.node.config import NodeConfig, node_config
from ottla.server.node.config_files import file_properties
from ottla.server.node.formatting import format_node
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.storage.storage_info import storage_info
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock


def run(arguments: list[str]) -> int:
    """Return 0, or 1 for errors and problems, like Kafka's tool."""
    try:
        given = parse(arguments)
    except CommandLineError as error:
        sys.stderr.write(f"{usage_of(command_of(arguments))}{PROGRAM}: error: {error}\n")
        return 1
    if given.help:
        sys.stdout.write(help_of(given.command))
        return 0
    try:
        return _run(given)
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

            for argument in given.values["feature"]:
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
        features=given.values.get("feature", ()),
        add_scram=given.values.get("add-scram", ()),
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
