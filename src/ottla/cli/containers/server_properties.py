"""Writes the server.properties of a container from the mounted file, KAFKA_* variables and defaults."""

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from ottla.server.node.config_files import environment_lines
from ottla.server.node.storage.properties_file import parse_properties


class PropertiesFiles(NamedTuple):
    """Paths of the default, mounted and resulting properties files."""

    defaults: Path = Path("/etc/kafka/docker/server.properties")
    mounted: Path = Path("/mnt/shared/config/server.properties")
    config: Path = Path("/opt/kafka/config/server.properties")


def write_server_properties(files: PropertiesFiles, environment: Mapping[str, str]) -> None:
    """Write the configuration file. Variables override the mounted file. Raises OSError, ValueError.

    The defaults are used unless `process.roles` is set, which every node needs. A container that sets only
    KAFKA_LOG_RETENTION_HOURS, for example, therefore has the defaults for all other keys.
    """
    mounted = files.mounted.read_bytes() + b"\n" if files.mounted.exists() else b""
    content = mounted + environment_lines(environment)
    if "process.roles" not in parse_properties(content):
        content = files.defaults.read_bytes() + b"\n" + content
    files.config.write_bytes(content)
