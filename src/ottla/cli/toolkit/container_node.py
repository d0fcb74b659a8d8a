"""The node that runs in this container: its properties file, and its address for commands."""

import os
import tempfile
from pathlib import Path
from typing import Final

from ottla.host.mounts import mount_sources
from ottla.server.config.listeners import inter_broker_listener
from ottla.server.node.configuration.files import file_properties
from ottla.server.node.configuration.node_config import node_config

_CONFIG: Final = Path("/opt/kafka/config/server.properties")


def config_path() -> Path:
    """Return Kafka's path, or a temporary one if it is not writable or the user has mounted a file there."""
    if os.access(_CONFIG.parent, os.W_OK) and _CONFIG not in mount_sources():
        return _CONFIG
    return Path(tempfile.gettempdir(), _CONFIG.name)


def inter_broker_address() -> str | None:
    """Return the inter-broker listener of this container's broker, if it is plaintext.

    Other listeners often advertise ports of the host, which a container can't reach. Raises ConfigException.
    """
    path = config_path()
    if not path.exists():
        return None
    config = node_config(file_properties(str(path)))
    if "broker" not in config.roles:
        return None
    name = inter_broker_listener(config.values, config.protocols)
    listener = next(listener for listener in config.listeners if listener.name == name)
    if listener.security_protocol.name != "PLAINTEXT":
        return None
    host = "localhost" if listener.host in ("", "0.0.0.0", "::") else listener.host
    return f"[{host}]:{listener.port}" if ":" in host else f"{host}:{listener.port}"
