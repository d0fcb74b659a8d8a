"""`ottla restore`: restore a cluster or some topics from a backup."""

import json
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import asdict
from pathlib import Path
from secrets import token_hex
from typing import Any, Final, NamedTuple

import click
from click.core import ParameterSource

from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point, find_predecessor, time_text
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.drill import StandbyCopy
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.nodes import NodeToRestore, check_nodes, restore_nodes
from ottla.backup.restoring.space import check_space, make_room
from ottla.backup.restoring.staged_logs import STAGING
from ottla.backup.restoring.standby import Standby
from ottla.backup.restoring.topic import RECORD_BYTES_MAX, RestoredTopic, TopicRestore
from ottla.cli.toolkit.backup_access import (
    duration_ms,
    ends_text,
    key_option,
    run_on_backup,
    time_ms,
    warn_about_point,
)
from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options
from ottla.cli.toolkit.options import FILE, json_option
from ottla.cli.toolkit.output import EXIT_PROBLEMS, printable, progress_bar
from ottla.cli.toolkit.standby import follow, lock_for_restore
from ottla.client import Admin, Producer
from ottla.client.configuring.properties import client_properties
from ottla.host.system_calls import raise_open_files_limit
from ottla.ottla_command import ottla_command
from ottla.server.node.configuration.files import file_properties
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.first_start.quick_start import Ports, alone_properties
from ottla.server.node.local_cluster.configuration import LocalNode, local_nodes, prepare
from ottla.server.node.storage.directory_locks import DirectoryLocks
from ottla.server.node.storage.formatter import FormatOptions
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.web.listeners import Listener, parse_listener

_QUORUM_OPTIONS: Final = ("standalone", "initial_controllers", "no_initial_controllers")
_MODES: Final = (
    ("directory", "nodes"),
    ("config", "brokers", "label", *_QUORUM_OPTIONS),
    ("topic", "new_name", "bootstrap_server", "command_config"),
)
"""Options that belong together."""
_AFTER_DAMAGE: Final = (
    "The records in these objects are missing. Transactions around them may be incomplete or wrongly "
    "committed, and groups may repeat records."
)


class _Source(NamedTuple):
    repository: Repository
    manifest: Manifest
    keeps_expired: bool


class _Target(NamedTuple):
    configs: list[NodeConfig]
    quorum: FormatOptions
    brokers: list[int] | None
    local_nodes: list[LocalNode]
    """The nodes of a cluster for `ottla start --nodes`."""


class _Report(NamedTuple):
    text: str
    fields: dict[str, Any]
    has_refusals: bool = False


def _broker_ids(text: str) -> list[int]:
    if not all(word.strip().isdecimal() for word in text.split(",")):
        raise click.BadParameter(f"{text!r} is no list of node ids, such as 4,5,6.")
    return list(map(int, text.split(",")))


def _listener(text: str) -> Listener:
    try:
        return parse_listener(f"http://{text}")
    except ValueError:
        raise click.BadParameter(f"{text!r} is no address, such as localhost:9404.") from None


@click.command()
@key_option
@click.option(
    "--at",
    "at_ms",
    type=time_ms,
    metavar="TIME",
    help="The latest restore point up to this time, such as '2026-03-01 14:30' or 15m.",
)
@click.option("--keep-expired", is_flag=True, help="Set retention.ms=-1, so that brokers keep old records.")
@click.option("--skip-damage", is_flag=True, help="Leave out damaged objects. The exit code is then 3.")
@click.option(
    "--follow", is_flag=True, help="Keep the directories up to date, as a standby. Promote it without this."
)
@click.option("--delay", type=duration_ms, metavar="DURATION", help="With --follow: stay behind, such as 1h.")
@click.option("--metrics", type=_listener, metavar="HOST:PORT", help="With --follow: serve /metrics there.")
@click.option(
    "--drill-from",
    type=FILE,
    metavar="PATH",
    help="Promote a copy of a standby, which follows on. PATH is the standby's --dir or --config.",
)
@click.option(
    "--dir",
    "directory",
    type=FILE,
    default="data",
    metavar="DIRECTORY",
    help="Restore for `ottla start`. Default: ./data",
)
@click.option(
    "--nodes", type=click.IntRange(1, 9), default=1, metavar="COUNT", help="With --dir: the number of nodes."
)
@click.option("--config", type=FILE, metavar="FILE", help="Restore the node with this server.properties.")
@click.option(
    "--brokers", type=_broker_ids, metavar="IDS", help="With --config: all new brokers. Default: the old ids."
)
@click.option(
    "--label", default="", metavar="TEXT", help="With --config: a text that changes the new cluster id."
)
@click.option("--standalone", is_flag=True, help="With --config: as for kafka-storage format.")
@click.option("--initial-controllers", metavar="LIST", help="With --config: as for kafka-storage format.")
@click.option("--no-initial-controllers", is_flag=True, help="With --config: as for kafka-storage format.")
@click.option(
    "--topic", multiple=True, metavar="TOPIC", help="Restore a topic into a running cluster. Can be repeated."
)
@click.option("--as", "new_name", metavar="NAME", help="With --topic: its new name.")
@cluster_options("URL")
@json_option
def command(
    target: TargetCluster, url: str, *, key_file: str | None, at_ms: int | None, as_json: bool, **options: Any
) -> int:
    """Restore a backup into the empty directories of a new cluster, or topics into a running cluster.

    With --config, run the command once on each node, with the same --at, --brokers and --label.
    On the directories of a standby, the command stops the standby, and promotes it.
    """
    _check_modes(click.get_current_context())
    _check_follow(options, at_ms=at_ms, as_json=as_json)
    if options["follow"]:
        run_on_backup(url, key_file, lambda repository: _follow(repository, options))
        return 0
    topics = list(dict.fromkeys(options["topic"]))
    if options["new_name"] and len(topics) > 1:
        raise click.UsageError("--as names one topic. Restore the other topics with another command.")
    damages: set[str] = set()

    async def restore(repository: Repository) -> int:
        manifest = await find_point(repository, at_ms, topics)
        if options["skip_damage"]:
            repository.on_damage = lambda damage: damages.add(str(damage))
        elif not topics and _needs_all_objects(options):
            await repository.check_listing(manifest)
            await repository.check_history(manifest)
        source = _Source(repository, manifest, options["keep_expired"])
        warn_about_point(manifest, keeps_expired=source.keeps_expired, option="--keep-expired")
        if topics:
            report = await _restore_topics(
                source, target, {topic: options["new_name"] or topic for topic in topics}
            )
        else:
            report = await _restore_nodes(source, options)
        time = time_text(manifest.point_ms)
        text = printable(f"Restored the state of {time}.\n{report.text}", keep="\n")
        fields = {"time": time, **report.fields, "damages": sorted(damages)}
        print(json.dumps(fields, indent=2) if as_json else text)
        if damages:
            click.echo(f"Warning: {' '.join(sorted(damages))} {_AFTER_DAMAGE}", err=True)
        return EXIT_PROBLEMS if damages or report.has_refusals else 0

    return run_on_backup(url, key_file, restore)


def _check_modes(context: click.Context) -> None:
    given = {
        option.name: option.opts[0]
        for option in context.command.params
        if context.get_parameter_source(option.name or "") is ParameterSource.COMMANDLINE
    }
    used = {mode[0]: given[name] for mode in _MODES for name in reversed(mode) if name in given}
    if len(context.params["words"]) > 1:
        used.setdefault("topic", "HOST:PORT")
    if len(used) > 1:
        raise click.UsageError(f"{' and '.join(used.values())} can't be combined.")
    for main, option in used.items():
        if main != "directory" and not context.params[main]:
            raise click.UsageError(f"{option} needs --{main}.")


def _check_follow(options: dict[str, Any], *, at_ms: int | None, as_json: bool) -> None:
    of_promotion = {"--at": at_ms, "--json": as_json, "--topic": options["topic"]} | {
        f"--{name.replace('_', '-')}": options[name] for name in ("keep_expired", "skip_damage", "drill_from")
    }
    for name, value in of_promotion.items():
        if options["follow"] and value:
            raise click.UsageError(f"--follow and {name} can't be combined.")
    if options["drill_from"] and options["topic"]:
        raise click.UsageError("--drill-from and --topic can't be combined.")
    for name in ("delay", "metrics"):
        if options[name] and not options["follow"]:
            raise click.UsageError(f"--{name} needs --follow.")


def _target(options: dict[str, Any]) -> _Target:
    """Return the nodes that the options name."""
    if options["config"]:
        quorum = FormatOptions("", **{name: options[name] for name in _QUORUM_OPTIONS})
        return _Target([node_config(file_properties(options["config"]))], quorum, options["brokers"], [])
    brokers = list(range(1, options["nodes"] + 1))
    if len(brokers) == 1:
        config = node_config(alone_properties(options["directory"], Ports(9092, 9093)))
        return _Target([config], FormatOptions("", standalone=True), brokers, [])
    nodes = local_nodes(Path(options["directory"]), len(brokers), port=0, overrides=[])
    return _Target([node_config(node.settings) for node in nodes], FormatOptions(""), brokers, nodes)


def _needs_all_objects(options: dict[str, Any]) -> bool:
    """Return whether a broker starts from nothing. A controller and a standby read only the last objects."""
    config = _target(options).configs[0]
    has_standby = options["drill_from"] or Path(config.log_dirs[0], STAGING).is_dir()
    return "broker" in config.roles and not has_standby


async def _restore_nodes(source: _Source, options: dict[str, Any]) -> _Report:
    target = _target(options)
    brokers = target.brokers or source.manifest.restore_point.brokers
    label = options["label"] if options["config"] else token_hex()
    cluster = NewCluster(source.manifest, brokers, label, keeps_expired=source.keeps_expired)
    with _writing(target) as (nodes, directories):
        check_nodes(source.repository, cluster, nodes)
        copies = _standby_copies(cluster, nodes, options)
        await check_space(source.repository, cluster, nodes, is_final=True)
        for directory in directories:
            nodes[0].disk.make_dir(directory)
        with DirectoryLocks(directories) if copies else await lock_for_restore(directories):
            await make_room(source.repository, cluster, nodes)
            for copy in copies:
                with progress_bar("Copying the standby") as progress:
                    await copy.run(progress)
            with progress_bar("Restoring") as progress:
                await restore_nodes(source.repository, cluster, nodes, progress)
    ends = ends_text(source.manifest)
    fields = {"cluster_id": cluster.id, "restored_ends": source.manifest.restored_ends()}
    if options["config"]:
        node_id = target.configs[0].node_id
        text = f"Node {node_id} belongs to the new cluster {cluster.id}. All nodes must show this id."
        return _Report(f"{ends}\n{text}", fields)
    if target.local_nodes:
        prepare(target.local_nodes)
    start = ottla_command(
        "start", options["directory"], *(("--nodes", str(len(brokers))) if target.local_nodes else ())
    )
    return _Report(
        f"{ends}\nThe new cluster has the id {cluster.id}.\nStart the new cluster: {start}", fields
    )


def _standby_copies(
    cluster: NewCluster, nodes: list[NodeToRestore], options: dict[str, Any]
) -> list[StandbyCopy]:
    """Return what a drill must copy for each node. Raises BackupError."""
    if not options["drill_from"]:
        return []
    standby = _target(options | {"config" if options["config"] else "directory": options["drill_from"]})
    return [StandbyCopy(cluster, config, node) for config, node in zip(standby.configs, nodes, strict=True)]


async def _follow(repository: Repository, options: dict[str, Any]) -> None:
    target = _target(options)
    with _writing(target) as (nodes, directories):
        for directory in directories:
            nodes[0].disk.make_dir(directory)
        with DirectoryLocks(directories):
            standby = Standby(repository, nodes, target.brokers, options["delay"] or 0)
            await follow(standby, directories[0], options["delay"] or 0, options["metrics"])


@contextmanager
def _writing(target: _Target) -> Iterator[tuple[list[NodeToRestore], list[str]]]:
    """Yield the nodes with their directories, and report the errors of the disks."""
    raise_open_files_limit()
    disk = LocalDisk(lambda path, error: click.echo(f"Can't remove {path}: {error}", err=True))
    nodes = [NodeToRestore(config, disk, target.quorum) for config in target.configs]
    directories = [directory for node in nodes for directory in node.directories]
    try:
        with closing(disk):
            yield nodes, directories
    except StorageError as error:
        raise click.ClickException(str(error)) from None
    except OSError as error:
        raise click.ClickException(
            f"Can't write to {error.filename or ', '.join(directories)}: {error.strerror}. Correct that, and "
            "run the command again."
        ) from None


async def _restore_topics(source: _Source, target: TargetCluster, names: dict[str, str]) -> _Report:
    """`names` has the new name of each topic."""
    restores = []
    for topic, name in names.items():
        if earlier := await find_predecessor(source.repository, source.manifest, topic):
            click.echo(
                f"Warning: {topic} was deleted and created again, and this restores the new topic. For the "
                f"deleted topic, use --at {time_text(earlier.point_ms)}",
                err=True,
            )
        restores.append(
            TopicRestore(source.repository, source.manifest, topic, name, keeps_expired=source.keeps_expired)
        )
    access: dict[str, Any] = {
        "bootstrap_servers": target.bootstrap,
        "properties": client_properties(target.properties()),
    }
    producer = Producer(
        **access,
        compression_type="lz4",
        batch_size=128 * 1024,
        max_request_size=RECORD_BYTES_MAX,
        buffer_memory=RECORD_BYTES_MAX,
    )
    results = []
    async with Admin(**access) as admin, producer:
        for restore in restores:
            with progress_bar(f"Checking {restore.name}") as progress:
                await restore.prepare(admin, progress)
        try:
            for restore in restores:
                with progress_bar(f"Restoring {restore.name}") as progress:
                    results.append(await restore.run(admin, producer, progress))
        except BaseException:
            for result in results:
                click.echo(f"The topic {result.name} is complete.", err=True)
            if restore.is_incomplete:
                click.echo(
                    f"The topic {restore.name} is incomplete. Delete it, and restore it again.", err=True
                )
            raise
    return _Report(
        "\n".join(line for result in results for line in _topic_lines(result)),
        {"topics": list(map(asdict, results))},
        has_refusals=any(result.refusals for result in results),
    )


def _topic_lines(result: RestoredTopic) -> Iterator[str]:
    yield f"The topic {result.name} has {result.records:,} records."
    if result.has_expired_records:
        yield (
            "Its oldest records are past its retention, so the brokers will delete them within minutes. To "
            "keep them, delete the topic, and restore it with --keep-expired."
        )
    for group in result.positions:
        yield _group_line(result, group)


def _group_line(result: RestoredTopic, group: str) -> str:
    if group not in result.refusals:
        return f"The group {group} continues where it was."
    offsets = " ".join(f"{result.name},{index},{offset}" for index, offset in result.positions[group].items())
    return (
        f"The offsets of the group {group} were NOT set. {result.refusals[group]} They should be: {offsets}"
    )
