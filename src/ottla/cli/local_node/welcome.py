"""What `ottla start` prints or logs once its node is ready."""

import os
from typing import TYPE_CHECKING

from ottla.host.standard_output import write_or_drop

if TYPE_CHECKING:
    from ottla.server.node.configuration.node_config import NodeConfig
    from ottla.server.node.node import Node


def warn_about_open_listeners(config: "NodeConfig") -> None:
    """Warn about listeners that other machines may be able to reach without authenticating."""
    from ottla.net.listening import is_loopback

    for listener in config.listeners:
        if not is_loopback(listener.host):
            import logging

            from ottla.server.node.first_start.lone_controller import needs_login

            if not needs_login(config.values, listener.name, listener.security_protocol):
                logging.getLogger("kafka.server.KafkaRaftServer").warning(
                    "The listener %s at %s:%d doesn't require authentication, so any machine that can "
                    "reach it can connect. Keep it on a trusted network, or see "
                    "docs/operations/security.md.",
                    listener.name,
                    listener.host or "0.0.0.0",
                    listener.port,
                )


def print_address(node: "Node", services: str) -> None:
    """Print the bootstrap address, so that a program that asked for a free port can find the node."""
    log_ready(node, services)
    write_or_drop(f"bootstrap.servers={','.join(broker_addresses(node))}\n")


def log_ready(node: "Node", services: str) -> None:
    """Log that the node is ready, as a one-line version of the message shown on a terminal."""
    import logging

    if "broker" in node.config.roles:
        parts = [_ready_line(node), *(" ".join(line.split()) for line in services.splitlines())]
        logging.getLogger("kafka.server.KafkaRaftServer").info("%s", "; ".join(parts))


def _ready_line(node: "Node") -> str:
    from ottla import __version__

    return f"Ottla {__version__} is ready: Kafka clients connect to {', '.join(broker_addresses(node))}"


def broker_addresses(node: "Node") -> list[str]:
    return [
        f"{listener.host}:{listener.port}" for listener in node.config.advertised if listener.kind == "broker"
    ]


def print_welcome(node: "Node", services: str) -> None:
    """Print addresses and hints for a user at a terminal."""
    from ottla.server.node.first_start.quick_start import format_metrics_urls

    services += format_metrics_urls([node.config])
    write_or_drop(
        f"{_ready_line(node)}\n{services}  data     {', '.join(node.config.log_dirs)}\n  stop     Ctrl-C\n"
    )


def print_secure_welcome(node: "Node", services: str) -> None:
    """Print how to connect to a node that requires authentication, and how to add users."""
    from ottla.ottla_command import ottla_command

    print_welcome(node, services)
    write_or_drop(
        "\nRun the export line in another terminal. Then you can:\n"
        f"List topics:  {ottla_command('topics', 'list')}\n"
        f"Add a user:   {ottla_command('users', 'create', 'alice')}\n"
    )


def export_line(directory: str) -> str:
    """Return the shell command that makes Ottla's commands use the node's client file."""
    from ottla.ottla_command import shell_command
    from ottla.server.node.first_start.secure_start import CLIENT_FILE

    return f"export OTTLA_COMMAND_CONFIG={shell_command(os.path.abspath(f'{directory}/{CLIENT_FILE}'))}"
