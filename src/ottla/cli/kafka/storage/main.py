"""`ottla storage`: format log directories and show their state (kafka-storage.sh)."""

import sys
from argparse import Namespace

from ottla.cli.java.exceptions import ToolExit
from ottla.cli.tool_formats.tool_parser import ToolParser, with_full_command
from ottla.config.config_exception import ConfigException
from ottla.host.entropy import SystemEntropy
from ottla.protocol.uuid import format_uuid
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.first_start.formatting import format_node
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.storage.storage_info import storage_info
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock


def run(arguments: list[str]) -> int:
    """Run the tool. Like Kafka's, it returns 1 if it fails or finds a problem, and 0 otherwise."""
    try:
        return _run(_parse(arguments))
    except ToolExit as ended:
        return ended.code
    except StorageError as error:
        sys.stderr.write(f"{error}\n")
    except ConfigException as error:
        sys.stderr.write(f"{error.sentence}\n")
    except OSError as error:
        sys.stderr.write(f"{error.strerror}: {error.filename}\n")
    return 1


def _parse(arguments: list[str]) -> Namespace:
    parser = ToolParser("kafka-storage", description="The Kafka storage tool.")
    commands = parser.add_subparsers(dest="command", required=True)

    info = commands.add_parser("info", help="Show the state of this node's log directories.")
    format_ = commands.add_parser(
        "format", help="Prepare the log directories of this node for their first use."
    )
    for command in (info, format_):
        command.add_argument("--config", "-c", required=True, help="The Kafka configuration file.")
    _add_format_options(format_)

    mapping = commands.add_parser("version-mapping", help="Show the levels of all features in a release.")
    mapping.add_argument("--release-version", "-r", help="The release, or its metadata.version.")
    depends = commands.add_parser(
        "feature-dependencies", help="Show the dependencies of the given feature levels."
    )
    depends.add_argument(
        "--feature", "-f", action="append", required=True, help="A feature and its level: feature=level."
    )

    commands.add_parser("random-uuid", help="Print an id for a new cluster.")
    return parser.parse(with_full_command(arguments, commands.choices), help_code=0)


def _add_format_options(command: ToolParser) -> None:
    add = command.add_argument
    add("--cluster-id", "-t", required=True, help="The cluster id. Use random-uuid to generate one.")
    add("--add-scram", "-S", action="append", default=[], help="Credentials of an initial user.")
    add("--ignore-formatted", "-g", action="store_true", help="Skip directories that are already formatted.")
    add("--release-version", "-r", help="The release whose metadata.version the cluster starts with.")
    add("--feature", "-f", action="append", default=[], help="The level of one feature: feature=level.")

    add = command.add_mutually_exclusive_group().add_argument
    add("--standalone", "-s", action="store_true", help="This controller is the only initial voter.")
    add("--no-initial-controllers", "-N", action="store_true", help="This node joins a quorum later.")
    add("--initial-controllers", "-I", help="The quorum: id@host:port:directory, and so on.")


def _run(given: Namespace) -> int:
    match given.command:
        case "random-uuid":
            _print_line(format_uuid(SystemEntropy().uuid()))
        case "version-mapping":
            from ottla.cli.kafka.storage.feature_tables import version_mapping

            for line in version_mapping(given.release_version):
                _print_line(line)
        case "feature-dependencies":
            from ottla.cli.kafka.storage.feature_tables import dependencies

            for argument in given.feature:
                for line in dependencies(argument):
                    _print_line(line)
        case "info":
            config = _config(given)
            directories = (*config.log_dirs, config.metadata_log_dir)
            return storage_info(directories, _disk(), _print_line, has_process_roles=bool(config.roles))
        case _:
            _format(given, _config(given))
    return 0


def _format(given: Namespace, config: NodeConfig) -> None:
    options = FormatOptions(
        cluster_id=given.cluster_id,
        standalone=given.standalone,
        initial_controllers=given.initial_controllers,
        no_initial_controllers=given.no_initial_controllers,
        ignore_formatted=given.ignore_formatted,
        release_version=given.release_version,
        features=given.feature,
        add_scram=given.add_scram,
    )
    format_node(config, options, _disk(), SystemEntropy(), Clock().now().wall_ms, _print_line)


def _config(given: Namespace) -> NodeConfig:
    return node_config(read_properties_file(given.config))


def _disk() -> LocalDisk:
    def failed(path: str, error: OSError) -> None:
        sys.stderr.write(f"Can't remove {path}: {error}\n")

    return LocalDisk(failed)


def _print_line(line: str) -> None:
    sys.stdout.write(f"{line}\n")
