"""Runs a Connect worker until the process is signalled to stop."""

import asyncio
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from multiprocessing import resource_tracker
from pathlib import Path

from ottla.cli.connect_worker.files import read_connector, read_properties
from ottla.config.config_exception import ConfigException
from ottla.config.settings import definitions
from ottla.connect.api.connector import Connector
from ottla.connect.api.errors import ConnectError, explain
from ottla.connect.config.connector_config import ConnectorConfig, configure_connector
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.hosts.log_lines import log_to_stdout
from ottla.connect.rest.validation import validate
from ottla.connect.worker import Connectors, run_worker
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.host.standard_output import unbuffered_output
from ottla.host.system_calls import raise_open_files_limit
from ottla.protocol.errors import KafkaError

Setup = tuple[WorkerConfig, Connectors]


def run_until_signal(set_up: Callable[[], Setup], on_ready: Callable[[str], None] = lambda url: None) -> int:
    """Run the worker configured by `set_up`. Return 0 after SIGINT or SIGTERM, or 1 if it can't start."""
    sys.stdout = unbuffered_output()
    log_to_stdout()
    dump_stacks_on_sigquit()
    raise_open_files_limit()  # the worker needs three file descriptors for each task

    try:
        asyncio.run(_run(*set_up(), on_ready))
    except (ConfigException, ConnectError, KafkaError, OSError) as error:
        sys.stderr.write(f"Stopping due to error: {explain(error)}\n")
        return 1
    return 0


def distributed(worker_file: str) -> Setup:
    """Read a distributed worker's configuration, raising ConfigException if it is invalid."""
    config = DistributedConfig.from_properties(read_properties(worker_file))
    config.settings_files = [Path(worker_file)]
    return config, []


def standalone(worker_file: str, connector_files: Sequence[str]) -> Setup:
    """Read the configuration for a standalone worker and its connectors.

    These connectors come from the operator and are trusted, so the paths in their settings are added to
    `allowed.paths`. Raises ConfigException if any configuration is invalid.
    """
    config = WorkerConfig.from_properties(read_properties(worker_file))
    config.settings_files = [Path(worker_file)]

    connectors = [read_connector(path) for path in connector_files]
    for path, (properties, _) in zip(connector_files, connectors, strict=True):
        try:
            connector_type = config.plugins.find(
                Connector, ConnectorConfig.from_properties(properties).connector_class
            )
            keys = [setting.key for setting in definitions(connector_type) if setting.annotation is Path]
            config.allowed_paths += [properties[key].strip() for key in keys if properties.get(key)]
            configure_connector(properties, config)
            _validate(properties, config)
        except Exception as error:  # noqa: BLE001  # connector code can raise anything
            raise ConfigException(f"Failed to create connector for {path}: {explain(error)}") from None

    names = [properties["name"] for properties, _ in connectors]
    if duplicates := [name for name in names if names.count(name) > 1]:
        raise ConfigException(f"Connector {duplicates[0]} already exists")
    return config, connectors


def _validate(properties: Mapping[str, str], config: WorkerConfig) -> None:
    result = asyncio.run(validate(config, properties, []))
    if isinstance(result, Exception):
        raise result
    if errors := [error for entry in result["configs"] for error in entry["value"]["errors"]]:
        raise ConfigException(" ".join(errors))


def _start_resource_tracker() -> None:
    """Start the `multiprocessing` helper process with SIGQUIT blocked.

    The signal is blocked because we can't install a handler in that process.
    """
    previous = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGQUIT])
    try:
        resource_tracker.ensure_running()
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)


async def _run(config: WorkerConfig, connectors: Connectors, on_ready: Callable[[str], None]) -> None:
    stop = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    _start_resource_tracker()
    await run_worker(config, connectors, stop, on_ready)
