"""Writes a container's server.properties from its variables and its mounted file."""

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import click

from ottla.cli.container.errors import CannotSetUp
from ottla.cli.container.migration.advice import (
    GENERATED,
    compose_lines,
    foreign_variables,
    migration_advice,
    old_properties_file,
    renaming_advice,
    unused_data_advice,
)
from ottla.cli.container.migration.data import (
    APACHE_DEFAULT,
    IMAGE_VOLUME,
    cluster_id_in,
    default_log_dir,
)
from ottla.cli.container.secrets import use_secrets
from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import parse_properties
from ottla.server.node.configuration.files import (
    environment_lines,
    environment_properties,
    misspelt_variables,
    read_properties_file,
    variable_name,
)
from ottla.server.node.first_start.lone_controller import controller_settings

_WAIT_FOR_CONTROLLERS = b"initial.broker.registration.timeout.ms=2147483647\n"


class PropertiesFiles(NamedTuple):
    """Paths to the default, user-mounted and generated properties files."""

    defaults: Path
    mounted: Path
    config: Path


def configure(files: PropertiesFiles, environment: dict[str, str]) -> None:
    """Validate the variables in the same way as Kafka's image, and write server.properties."""
    _check_settings_of_other_images(files, environment)

    roles = environment.get("KAFKA_PROCESS_ROLES")
    advertised = environment.get("KAFKA_ADVERTISED_LISTENERS")
    for variable, meant in misspelt_variables(environment).items():
        click.echo(f"Kafka has no configuration for {variable}. Did you mean {meant}?")
    if roles:
        click.echo("Running in KRaft mode...")

    # Voters in a dynamic quorum learn each other's addresses from their advertised listeners.
    if roles == "controller" and not (
        advertised and "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS" in environment
    ):
        if advertised:
            raise CannotSetUp(
                "KAFKA_ADVERTISED_LISTENERS is not supported on a KRaft controller.\nRemove it."
            )
        environment.pop("KAFKA_ADVERTISED_LISTENERS", None)
    elif advertised and not environment.get("KAFKA_LISTENERS"):
        environment["KAFKA_LISTENERS"] = re.sub("://[^:]*:", "://0.0.0.0:", advertised)

    if not os.access(files.config.parent, os.W_OK):
        raise CannotSetUp(f"{files.config.parent}/ file not writable\nMount a writable volume there.")
    try:
        use_secrets(environment)
        _write_server_properties(files, environment)
    except ConfigException:  # a subclass of ValueError, so don't wrap it below
        raise
    except ValueError as error:
        raise ConfigException(f"error while preparing configs: {error}") from error


def _check_settings_of_other_images(files: PropertiesFiles, environment: dict[str, str]) -> None:
    """Reject variables and files that are meant for other images.

    If the user has also provided the equivalents that Ottla reads, just print a warning.
    """
    if file := old_properties_file():
        if not files.mounted.exists():
            raise CannotSetUp(f"Ottla does not read {file}. Mount it at {files.mounted}, or remove it.")
        click.echo(f"WARNING: {file} has no effect. Ottla reads {files.mounted} instead.")

    if not (variables := foreign_variables(environment)):
        return
    mounted = read_properties_file(str(files.mounted)) if files.mounted.exists() else {}
    if not (environment.get("KAFKA_PROCESS_ROLES") or "process.roles" in mounted):
        raise CannotSetUp(migration_advice(environment, mounted))
    if advice := renaming_advice(environment):
        raise CannotSetUp(advice)

    click.echo(
        f"WARNING: These variables have no effect: {', '.join(variables)}. "
        "Ottla does not use ZooKeeper, and reads only the KAFKA_* variables of Apache Kafka's image."
    )
    for name in variables:
        del environment[name]


def _write_server_properties(files: PropertiesFiles, environment: Mapping[str, str]) -> None:
    """Write the configuration file. Environment variables override the mounted file.

    The defaults apply unless the user sets `process.roles`, which every node requires. For example, a
    container that sets only KAFKA_LOG_RETENTION_HOURS uses the defaults for everything else.

    Raises CannotSetUp, ConfigException, OSError or ValueError.
    """
    mounted = files.mounted.read_bytes() + b"\n" if files.mounted.exists() else b""
    content = mounted + environment_lines(environment)
    configured = parse_properties(mounted, files.mounted) | environment_properties(environment)

    defaults = b""
    if "process.roles" not in configured:
        defaults = files.defaults.read_bytes() + b"\n"
        fitted = controller_settings(parse_properties(defaults, files.defaults), configured)
        content += "".join(f"{key}={value}\n" for key, value in fitted.items()).encode()

    if not configured.keys() & {"log.dirs", "log.dir"}:
        directory = default_log_dir()
        if advice := unused_data_advice(directory, configured):
            raise CannotSetUp(advice)
        if directory or "log.dirs" not in parse_properties(defaults, files.defaults):
            defaults += f"log.dirs={directory or IMAGE_VOLUME}\n".encode()
    elif "process.roles" not in configured and cluster_id_in([APACHE_DEFAULT]):
        # Ottla 0.1 ignored `log.dir` without roles, so this data belongs to the node. `log.dirs` still wins.
        defaults += f"log.dirs={APACHE_DEFAULT}\n".encode()

    files.config.write_bytes(GENERATED + _WAIT_FOR_CONTROLLERS + defaults + content)


def as_variables(settings: Mapping[str, str]) -> str:
    return compose_lines({variable_name(key): value for key, value in settings.items()})
