"""Checks a container's volumes, and restores or formats those that are empty."""

import asyncio
import os
from collections.abc import Mapping
from pathlib import Path

import click

from ottla.backup.errors import BackupError
from ottla.cli.container.errors import CannotSetUp
from ottla.cli.container.migration.data import (
    find_orphaned_data,
    has_volume,
    new_volume_advice,
    other_node_advice,
    write_access_advice,
)
from ottla.cli.container.properties import as_variables
from ottla.host.entropy import SystemEntropy
from ottla.host.ports import StoreUnavailable
from ottla.server.node.configuration.files import (
    read_properties_file,
)
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.first_start.formatting import format_node
from ottla.server.node.first_start.quick_start import ONE_REPLICA
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.node.storage.meta_properties import META_PROPERTIES_FILE
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.clock import Clock


def prepare_storage(properties: Path, environment: Mapping[str, str]) -> list[str]:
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
            f"If this is the only broker, give their topics one replica.\n\n{as_variables(unset)}\n"
        )
