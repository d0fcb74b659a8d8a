"""Formats the log directories listed in a node's configuration."""

from ottla.host.ports import Disk, Entropy
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.storage.formatter import FormatOptions, LinePrinter, NodeToFormat, format_storage


def format_node(
    config: NodeConfig,
    options: FormatOptions,
    disk: Disk,
    entropy: Entropy,
    wall_ms: int,
    print_line: LinePrinter,
) -> None:
    """Format every directory that isn't formatted yet. Raises StorageError, OSError."""
    format_storage(node_to_format(config), options, disk, entropy, wall_ms, print_line)


def node_to_format(config: NodeConfig) -> NodeToFormat:
    controllers = [listener for listener in config.advertised if listener.kind == "controller"]
    return NodeToFormat(
        node_id=config.node_id,
        process_roles=config.roles,
        log_dirs=config.log_dirs,
        metadata_log_dir=config.metadata_log_dir,
        controller_listener=config.controller_listener_name,
        advertised_controller=(controllers[0].host, controllers[0].port) if controllers else None,
        has_static_voters=bool(config.voters),
    )
