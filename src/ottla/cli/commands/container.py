"""`ottla container`: run a node from KAFKA_* variables, like Apache Kafka's image."""

import asyncio
import os
import re
import signal
import subprocess
import sys
from collections.abc import Mapping, MutableMapping
from pathlib import Path
from typing import NamedTuple

import click

from ottla.backup.errors import BackupError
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
    find_orphaned_data,
    has_volume,
    new_volume_advice,
    other_node_advice,
    write_access_advice,
)
from ottla.cli.targets.container_node import config_path
from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import parse_properties
from ottla.config.text_files import read_text_file
from ottla.host.entropy import SystemEntropy
from ottla.host.ports import StoreUnavailable
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.server.node.configuration.files import (
    environment_lines,
    environment_properties,
    misspelt_variables,
    read_properties_file,
    variable_name,
)
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.first_start.formatting import format_node
from ottla.server.node.first_start.lone_controller import MissingControllerListener, controller_settings
from ottla.server.node.first_start.quick_start import ONE_REPLICA
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.storage.meta_properties import META_PROPERTIES_FILE
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock

_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
_ASSIGNMENT = re.compile(r"[A-Za-z_][A-Za-z0-9_]*=")
_SECRETS = Path("/etc/kafka/secrets")
"""The directory containing the files named by KAFKA_SSL_* variables, as in Kafka's image."""
_WAIT_FOR_CONTROLLERS = b"initial.broker.registration.timeout.ms=2147483647\n"


class CannotSetUp(Exception):
    """Raised when a variable is invalid or a file is missing.

    The message is the one that Kafka's image prints, followed by a remedy.
    """


class PropertiesFiles(NamedTuple):
    """Paths to the default, user-mounted and generated properties files."""

    defaults: Path
    mounted: Path
    config: Path


@click.command()
@click.argument("assignments", nargs=-1, metavar="[VARIABLE=VALUE]...")
@click.option(
    "--defaults",
    type=Path,
    default="/etc/kafka/docker/server.properties",
    help="Properties to use unless process.roles is set.",
)
@click.option(
    "--mounted",
    type=Path,
    default="/mnt/shared/config/server.properties",
    help="The user-supplied properties file.",
)
@click.option("--config", type=Path, default=config_path, help="The file to write.")
@click.option("--only-configure", is_flag=True, help="Write the file and exit.")
def command(assignments: tuple[str, ...], only_configure: bool, **paths: Path) -> int:
    """Write server.properties from the environment, format the log directories, and run the node.

    VARIABLE=VALUE sets an environment variable. KAFKA_PROCESS_ROLES maps to process.roles, and so on. Set
    OTTLA_RESTORE_URL, OTTLA_RESTORE_AT and OTTLA_RESTORE_BROKERS to start a new cluster from a backup. Set
    OTTLA_RESTORE_FOLLOW=true instead of OTTLA_RESTORE_AT to run a standby.
    """
    if invalid := [word for word in assignments if not _ASSIGNMENT.match(word)]:
        raise click.UsageError(f"'{invalid[0]}' is not VARIABLE=VALUE.")

    files = PropertiesFiles(**paths)
    try:
        environment = _environment(dict(word.split("=", 1) for word in assignments))
        click.echo("===> Configuring ...")
        _configure(files, environment)
        if not only_configure:
            click.echo("===> Launching ... ")
            _launch(files.config, environment)
    except CannotSetUp as reason:
        click.echo(str(reason))
    except MissingControllerListener as error:
        click.echo(f"{error}\n\n{_as_variables(error.settings)}")
    except ConfigException as error:
        click.echo(f"{error.sentence}\nCorrect the KAFKA_* variables, or the file at {files.mounted}.")
    except OSError as error:
        click.echo(f"{error}\nCheck the mount of that path, and its permissions for the container's user.")
    else:
        return 0
    return 1


def _environment(assignments: dict[str, str]) -> dict[str, str]:
    """Return the environment that the node will run with."""
    environment = {**os.environ, **assignments}
    if assignments:
        click.echo("===> Overriding env params with args ...")

    click.echo("===> User")
    # Look up `id` on the PATH, since its location depends on the image.
    subprocess.run(["id"], check=False)  # noqa: S607

    click.echo("===> Setting default values of environment variables if not already set.")
    if not environment.get("CLUSTER_ID"):
        click.echo(f'CLUSTER_ID not set. Setting it to default value: "{_CLUSTER_ID}"')
        environment["CLUSTER_ID"] = _CLUSTER_ID
    return environment


def _configure(files: PropertiesFiles, environment: dict[str, str]) -> None:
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


def _as_variables(settings: Mapping[str, str]) -> str:
    return compose_lines({variable_name(key): value for key, value in settings.items()})


def _launch(properties: Path, environment: dict[str, str]) -> None:
    """Format the log directories if needed, then replace this process with the node or its standby."""
    click.echo(f"===> Using provided cluster id {environment['CLUSTER_ID']} ...")
    dump_stacks_on_sigquit()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # PID 1 ignores signals that have no handler
    command = [sys.executable, "-m", "ottla", *_prepare(properties, environment)]
    os.execve(sys.executable, command, environment)  # noqa: S606  # our own interpreter


def _prepare(properties: Path, environment: Mapping[str, str]) -> list[str]:
    """Restore or format any empty log directories, and return the command to run.

    A directory may be empty because it is on a new disk, for example.
    """
    disk = LocalDisk(lambda path, error: click.echo(f"Can't remove {path}: {error}"))
    try:
        config = node_config(read_properties_file(str(properties)))
        _check_volumes(config)
        _warn_about_missing_replicas(config)
        _check_quorum(config)
        cluster_id = environment["CLUSTER_ID"]
        if any(value for name, value in environment.items() if name.startswith("OTTLA_RESTORE_")):
            from ottla.cli.container.restore import ContainerRestore, standby_arguments  # slow

            if arguments := standby_arguments(environment, config):
                return ["standby", "run", *arguments, f"--config={properties}"]
            os.environ.update(environment)  # the key and store credentials may have been passed as arguments
            restore = ContainerRestore(environment)
            cluster_id = restore.cluster_id
            click.echo(f"===> The cluster comes from a backup, so its id is {cluster_id} ...")
            restore.run(config, disk)

        _format(config, cluster_id, disk)
    except (StorageError, BackupError, StoreUnavailable) as refusal:
        raise CannotSetUp(str(refusal)) from refusal
    return ["server-start", str(properties)]


def _format(config: NodeConfig, cluster_id: str, disk: LocalDisk) -> None:
    """Format the empty log directories, or raise CannotSetUp with Kafka's message and a remedy."""
    options = _format_options(config, cluster_id)
    try:
        format_node(config, options, disk, SystemEntropy(), Clock().now().wall_ms, click.echo)
    except (StorageError, OSError) as error:
        lines = [
            str(error),
            *write_access_advice(config.log_dirs),
            *other_node_advice([config.metadata_log_dir, *config.log_dirs], cluster_id, config.node_id),
        ]
        raise CannotSetUp("\n".join(lines)) from error


def _is_new_dynamic_controller(config: NodeConfig) -> bool:
    is_formatted = Path(config.metadata_log_dir, META_PROPERTIES_FILE).exists()
    return "controller" in config.roles and not config.voters and not is_formatted


def _check_quorum(config: NodeConfig) -> None:
    can_join = config.bootstrap_servers and config.values.flag("controller.quorum.auto.join.enable")
    if _is_new_dynamic_controller(config) and not can_join:
        raise CannotSetUp(
            "A new controller needs KAFKA_CONTROLLER_QUORUM_VOTERS. For a dynamic quorum, set "
            "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS and KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true."
        )


def _format_options(config: NodeConfig, cluster_id: str) -> FormatOptions:
    """Return the options for formatting the log directories.

    A new controller in a dynamic quorum blocks here until it knows whether the quorum already exists.
    """
    is_dynamic = "controller" in config.roles and not config.voters
    founds_quorum = False
    if _is_new_dynamic_controller(config):
        from ottla.server.node.first_start.quorum_founder import is_founder  # slow, and needed only once

        founds_quorum = asyncio.run(is_founder(config, click.echo))

    return FormatOptions(
        cluster_id,
        standalone=founds_quorum,
        no_initial_controllers=is_dynamic and not founds_quorum,
        ignore_formatted=True,
    )


def _check_volumes(config: NodeConfig) -> None:
    """Reject volumes that would keep the node from starting, and warn about any that endanger its data."""
    directories = dict.fromkeys((*config.log_dirs, config.metadata_log_dir))
    if remedies := new_volume_advice(directories) or list(write_access_advice([config.metadata_log_dir])):
        raise CannotSetUp("\n".join(remedies))

    for directory in directories:
        if not has_volume(directory):
            click.echo(
                f"WARNING: {directory} has no named volume, so its data is lost when the container is "
                "removed, as by `docker compose down`. Mount a named volume there, or set KAFKA_LOG_DIRS to "
                "the path of your volume. To keep the present data, first copy it to that volume."
            )

    for directory in find_orphaned_data(directories):
        click.echo(f"WARNING: The node starts empty, and does not use the data in {directory}.")
    for advice in write_access_advice(config.log_dirs):  # a broker can run with a failed disk
        click.echo(f"WARNING: {advice}")


def _warn_about_missing_replicas(config: NodeConfig) -> None:
    """Warn if this broker is the only voter but its internal topics default to three replicas.

    This isn't an error, because other brokers may still join.
    """
    unset = {key: value for key, value in ONE_REPLICA.items() if not config.values.is_given(key)}
    is_only_voter = list(config.voters) == [config.node_id]
    if "broker" in config.roles and is_only_voter and "offsets.topic.replication.factor" in unset:
        click.echo(
            "WARNING: Consumer groups and transactions will need three brokers. "
            f"If this is the only broker, give their topics one replica.\n\n{_as_variables(unset)}\n"
        )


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


def use_secrets(environment: MutableMapping[str, str], directory: Path = _SECRETS) -> None:
    """Set the keystore and password variables from files in `directory`, if a listener uses TLS.

    Without KAFKA_SSL_KEYSTORE_FILENAME, the other `KAFKA_SSL_*` variables are used unchanged. Raises
    CannotSetUp, ConfigException or OSError.
    """
    if "SSL://" not in environment.get("KAFKA_ADVERTISED_LISTENERS", ""):
        return
    has_keys = "KAFKA_SSL_KEYSTORE_LOCATION" in environment or "KAFKA_SSL_KEYSTORE_KEY" in environment
    if has_keys and not environment.get("KAFKA_SSL_KEYSTORE_FILENAME"):
        return

    _use_store("KEYSTORE", environment, directory)
    environment["KAFKA_SSL_KEY_PASSWORD"] = _read_password(
        "KAFKA_SSL_KEY_CREDENTIALS", environment, directory
    )
    if environment.get("KAFKA_SSL_CLIENT_AUTH", "none") != "none":
        _use_store("TRUSTSTORE", environment, directory)


def _use_store(store: str, environment: MutableMapping[str, str], directory: Path) -> None:
    name = f"KAFKA_SSL_{store}"
    environment[f"{name}_LOCATION"] = str(_pop_secret_path(f"{name}_FILENAME", environment, directory))
    environment[f"{name}_PASSWORD"] = _read_password(f"{name}_CREDENTIALS", environment, directory)


def _read_password(variable: str, environment: MutableMapping[str, str], directory: Path) -> str:
    return read_text_file(_pop_secret_path(variable, environment, directory)).rstrip("\n")


def _pop_secret_path(variable: str, environment: MutableMapping[str, str], directory: Path) -> Path:
    if not environment.get(variable):
        raise CannotSetUp(f"{variable} environment variable not set\nSet it to a file name in {directory}.")
    path = directory / environment.pop(variable)
    if not path.exists():
        raise CannotSetUp(f"{path} file does not exist\nMount it, or correct {variable}.")
    return path
