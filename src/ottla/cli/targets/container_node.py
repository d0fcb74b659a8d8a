"""Finds the properties file and the address of the node that runs in this container."""

import os
import tempfile
from pathlib import Path
from typing import Final

from ottla.host.mounts import mount_sources
from ottla.server.config.listeners import inter_broker_listener
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.configuration.node_config import node_config

_CONFIG: Final = Path("/opt/kafka/config/server.properties")


def config_path() -> Path:
    """Return the path of the node's properties file.

    This is Kafka's usual path, unless that path is read-only or the user mounted a file there. In those
    cases, a temporary path is used.
    """
    if os.access(_CONFIG.parent, os.W_OK) and _CONFIG not in mount_sources():
        return _CONFIG
    return Path(tempfile.gettempdir(), _CONFIG.name)


def inter_broker_address() -> str | None:
    """Return the address of this container's inter-broker listener, if that listener is plaintext.

    The other listeners often advertise ports on the host, which can't be reached from inside the container.
    Raises ConfigException if the node's configuration is invalid.
    """
    path = config_path()
    if not path.exists():
        return None

    config = node_config(read_properties_file(str(path)))
    if "broker" not in config.roles:
        return None

    name = inter_broker_listener(config.values, config.protocols)
    listener = next(listener for listener in config.listeners if listener.name == name)
    if listener.security_protocol.name != "PLAINTEXT":
        return None

    host = "localhost" if listener.host in ("", "0.0.0.0", "::") else listener.host
    return f"[{host}]:{listener.port}" if ":" in host else f"{host}:{listener.port}"
