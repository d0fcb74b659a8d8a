"""`ottla container`: run a node that is configured by KAFKA_* variables, like Apache Kafka's image."""

import os
import re
import subprocess
import sys
from pathlib import Path

from ottla.cli.containers.secrets import SecretMissing, use_secrets
from ottla.cli.containers.server_properties import PropertiesFiles, write_server_properties
from ottla.net.system_entropy import SystemEntropy
from ottla.protocol.config_exception import ConfigException
from ottla.server.node.config import node_config
from ottla.server.node.config_files import file_properties, misspelt_variables
from ottla.server.node.formatting import format_node
from ottla.server.node.ottla_command import ottla_command, with_runnable_commands
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock

HELP = """\
Set up server.properties from the environment, format the log directories, and run the node.

usage: ottla container [OPTIONS] [VARIABLE=VALUE ...]

  VARIABLE=VALUE     set an environment variable: KAFKA_PROCESS_ROLES sets process.roles, and so on
  --defaults FILE    properties to use unless process.roles is set (/etc/kafka/docker/server.properties)
  --mounted FILE     properties from the user, if the file exists (/mnt/shared/config/server.properties)
  --config FILE      the file to write for the node (/opt/kafka/config/server.properties)
  --only-configure   only write this file; do not format directories or run the node
"""
_ONLY_CONFIGURE = "--only-configure"
_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


class CannotSetUp(Exception):
    """The environment variables are invalid. Messages are those of Kafka's image."""


def run(arguments: list[str]) -> int:
    """Return 1 if the node cannot be set up. Otherwise the node replaces this process."""
    if arguments[:1] in (["-h"], ["--help"]):
        sys.stdout.write(with_runnable_commands(HELP))
        return 0
    try:
        files, assignments = _given([word for word in arguments if word != _ONLY_CONFIGURE])
        environment = _environment(assignments)
        _print_line("===> Configuring ...")
        _configure(files, environment)
        if _ONLY_CONFIGURE not in arguments:
            _print_line("===> Launching ... ")
            _launch(files.config, environment)
    except CannotSetUp as reason:
        _print_line(str(reason))
        return 1
    return 0


def _given(arguments: list[str]) -> tuple[PropertiesFiles, dict[str, str]]:
    files, assignments = PropertiesFiles(), {}
    words = iter(arguments)
    for word in words:
        name, equals, value = word.partition("=")
        if name in ("--defaults", "--mounted", "--config"):
            files = files._replace(**{name[2:]: Path(value if equals else next(words, ""))})
        elif equals and _VARIABLE.fullmatch(name):
            assignments[name] = value
        else:
            raise CannotSetUp(f"'{word}' is not VARIABLE=VALUE. See {ottla_command('container', '--help')}")
    return files, assignments


def _environment(assignments: dict[str, str]) -> dict[str, str]:
    """Return the environment variables of the node."""
    environment = {**os.environ, **assignments}
    if assignments:
        _print_line("===> Overriding env params with args ...")
    _print_line("===> User")
    subprocess.run(["id"], check=False)  # noqa: S607  # wherever the image has it
    _print_line("===> Setting default values of environment variables if not already set.")
    if not environment.get("CLUSTER_ID"):
        _print_line(f'CLUSTER_ID not set. Setting it to default value: "{_CLUSTER_ID}"')
        environment["CLUSTER_ID"] = _CLUSTER_ID
    return environment


def _configure(files: PropertiesFiles, environment: dict[str, str]) -> None:
    """Write server.properties, after the same checks of the variables as Kafka's image."""
    roles, advertised = (
        environment.get(name) for name in ("KAFKA_PROCESS_ROLES", "KAFKA_ADVERTISED_LISTENERS")
    )
    for variable, meant in misspelt_variables(environment).items():
        _print_line(f"Kafka has no configuration for {variable}. Did you mean {meant}?")
    if roles:
        _print_line("Running in KRaft mode...")
    if roles == "controller":
        if advertised:
            raise CannotSetUp("KAFKA_ADVERTISED_LISTENERS is not supported on a KRaft controller.")
        environment.pop("KAFKA_ADVERTISED_LISTENERS", None)
    elif advertised and not environment.get("KAFKA_LISTENERS"):
        environment["KAFKA_LISTENERS"] = re.sub("://[^:]*:", "://0.0.0.0:", advertised)
    if not os.access(files.config.parent, os.W_OK):
        raise CannotSetUp(f"{files.config.parent}/ file not writable")
    try:
        use_secrets(environment)
    except SecretMissing as error:
        raise CannotSetUp(str(error)) from None
    try:
        write_server_properties(files, environment)
    except (OSError, ValueError) as error:
        raise CannotSetUp(f"error while preparing configs: {error}") from error


def _launch(properties: Path, environment: dict[str, str]) -> None:
    """Format the log directories if needed, and replace this process by the node."""
    _print_line(f"===> Using provided cluster id {environment['CLUSTER_ID']} ...")
    _format(properties, environment["CLUSTER_ID"])
    command = [sys.executable, "-m", "ottla", "server-start", str(properties)]
    os.execve(sys.executable, command, environment)  # noqa: S606  # our own interpreter


def _format(properties: Path, cluster_id: str) -> None:
    """Format the log directories, unless they are formatted, as after a restart of the container."""
    disk = LocalDisk(lambda path, error: _print_line(f"Can't remove {path}: {error}"))
    now_ms = Clock().now().wall_ms
    try:
        config = node_config(file_properties(str(properties)))
        format_node(config, FormatOptions(cluster_id), disk, SystemEntropy(), now_ms, lambda line: None)
    except StorageError as refusal:
        if "already formatted" not in str(refusal):
            raise CannotSetUp(str(refusal)) from refusal
        _print_line(str(refusal))
    except ConfigException as error:
        raise CannotSetUp(error.sentence) from error
    except OSError as error:
        raise CannotSetUp(f"{error.strerror}: {error.filename}") from error


def _print_line(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()
