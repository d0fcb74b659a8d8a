"""The options that describe a new cluster's nodes, for `ottla restore cluster` and `ottla standby`."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, fields
from functools import cached_property, wraps
from pathlib import Path
from typing import Any

import click

from ottla.backup.restoring.node import NodeToRestore
from ottla.cli.terminal.options import FILE, Callback, Decorator, combined, override_option
from ottla.config.config_exception import ConfigException
from ottla.host.system_calls import raise_open_files_limit
from ottla.ottla_command import ottla_command
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.configuration.node_config import NodeConfig, node_config, with_overrides
from ottla.server.node.first_start.quick_start import Ports, single_node_properties
from ottla.server.node.local_cluster.configuration import LocalNode, local_nodes
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.runtime.disk.local_disk import LocalDisk


@dataclass(frozen=True)
class NewNodes:
    """The nodes of a new cluster.

    This is either the single node that the `config` file configures, or all the nodes that
    `ottla start DIRECTORY` would run.
    """

    directory: str
    count: int
    config: str | None
    broker_ids: list[int] | None
    overrides: list[tuple[str, str]]
    label: str = ""
    standalone: bool = False
    initial_controllers: str | None = None
    no_initial_controllers: bool = False

    @property
    def brokers(self) -> list[int] | None:
        """The ids of all the new cluster's brokers, or None to reuse the ids from the backup."""
        return self.broker_ids if self.config else list(range(1, self.count + 1))

    @cached_property
    def local_nodes(self) -> list[LocalNode]:
        """The nodes that `ottla start --nodes` would run, or an empty list for a single node."""
        if self.count == 1:
            return []
        return local_nodes(Path(self.directory), self.count, port=0, overrides=self._overrides())

    @property
    def start_command(self) -> str:
        count = ["--nodes", str(self.count)] if self.local_nodes else []
        return ottla_command(
            "start", self.directory, *count, *(f"--override={pair}" for pair in self._overrides())
        )

    @contextmanager
    def on_disk(self) -> Iterator[list[NodeToRestore]]:
        """Yield the nodes to restore, reporting configuration and disk failures as command errors."""
        raise_open_files_limit()
        disk = LocalDisk(lambda path, error: click.echo(f"Can't remove {path}: {error}", err=True))
        quorum = FormatOptions(
            cluster_id="",
            standalone=self.standalone if self.config else self.count == 1,
            initial_controllers=self.initial_controllers,
            no_initial_controllers=self.no_initial_controllers,
        )

        try:
            with closing(disk):
                yield [NodeToRestore(config, disk, quorum) for config in self._configs()]
        except (StorageError, ConfigException) as error:
            raise click.ClickException(str(error)) from None
        except OSError as error:
            raise click.ClickException(
                f"Can't write to {error.filename or 'the log directories'}: {error.strerror}. Correct that, "
                "and run the command again."
            ) from None

    def _configs(self) -> list[NodeConfig]:
        if self.local_nodes:
            return [node_config(node.settings) for node in self.local_nodes]
        given = (
            read_properties_file(self.config)
            if self.config
            else single_node_properties(self.directory, Ports(9092, 9093))
        )
        return [node_config(with_overrides(given, self._overrides()))]

    def _overrides(self) -> list[str]:
        return ["=".join(pair) for pair in self.overrides]


def _broker_ids(text: str) -> list[int]:
    if not all(word.strip().isdecimal() for word in text.split(",")):
        raise click.BadParameter(f"{text!r} is not a list of node ids, such as 4,5,6.")
    return list(map(int, text.split(",")))


_AS_FOR_FORMAT = "With --config: same as in kafka-storage format."
_LOCATION_OPTIONS = (
    click.option(
        "--dir",
        "directory",
        type=FILE,
        default="data",
        metavar="DIRECTORY",
        help="The directory for `ottla start`.",
    ),
    click.option(
        "--nodes",
        "count",
        type=click.IntRange(1, 9),
        default=1,
        metavar="COUNT",
        help="With --dir: the number of nodes.",
    ),
    click.option("--config", type=FILE, metavar="FILE", help="One node's server.properties file."),
    click.option(
        "--brokers",
        "broker_ids",
        type=_broker_ids,
        metavar="IDS",
        help="With --config: the ids of all new brokers. A restore defaults to the old ids.",
    ),
    override_option,
)
_FORMAT_OPTIONS = (
    click.option(
        "--label", default="", metavar="TEXT", help="With --config: a label that varies the new cluster id."
    ),
    click.option("--standalone", is_flag=True, help=_AS_FOR_FORMAT),
    click.option("--initial-controllers", metavar="LIST", help=_AS_FOR_FORMAT),
    click.option("--no-initial-controllers", is_flag=True, help=_AS_FOR_FORMAT),
)


def node_options(*, formats: bool) -> Decorator:
    """Add the options for `NewNodes`, which the command receives as its first argument.

    If `formats` is true, the options for formatting a controller quorum are added too.
    """

    def decorate(callback: Callback) -> Callback:
        @combined(*_LOCATION_OPTIONS, *(_FORMAT_OPTIONS if formats else ()))
        @wraps(callback)
        def with_nodes(**options: Any) -> Any:
            names = options.keys() & {field.name for field in fields(NewNodes)}
            new = NewNodes(**{name: options.pop(name) for name in names})
            _check_combination(names - {"overrides"}, has_config=bool(new.config))
            return callback(new, **options)

        return with_nodes

    return decorate


def _check_combination(names: set[str], *, has_config: bool) -> None:
    context = click.get_current_context()
    for option in context.command.params:
        is_given = context.get_parameter_source(option.name or "") is click.core.ParameterSource.COMMANDLINE
        if is_given and option.name in names and (option.name in ("directory", "count")) == has_config:
            problem = "and --config can't be combined" if has_config else "needs --config"
            raise click.UsageError(f"{option.opts[0]} {problem}.")
