"""`ottla restore`: restore a cluster or selected topics from a backup."""

import json
from collections.abc import Iterator
from typing import Any

import click

from ottla.backup.mirror.stores import open_tier
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point, find_predecessor, format_point_time
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.tier_check import require_mirror
from ottla.backup.restoring.topic import RECORD_BYTES_MAX, RestoredTopic, TopicRestore
from ottla.cli.recovery.backup_access import (
    at_option,
    keep_expired_option,
    key_option,
    run_on_backup,
    tier_settings,
    warn_about_point,
)
from ottla.cli.recovery.new_nodes import NewNodes, node_options
from ottla.cli.recovery.node_restore import (
    check_history,
    finish_restore,
    plan_new_cluster,
    require_exact_point,
    write_nodes,
)
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options
from ottla.cli.terminal.options import FILE, combined, json_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, escape_control_chars, progress_bar
from ottla.client import Admin, Producer
from ottla.client.configuring.properties import client_properties
from ottla.host.object_stores.urls import store_from_url

_point_options = combined(
    key_option,
    at_option,
    keep_expired_option,
    click.option(
        "--skip-damage", is_flag=True, help="Skip damaged objects, and exit with code 3 if there are any."
    ),
)


@click.group()
def command() -> None:
    """Restore a cluster or selected topics from the backup at URL (point-in-time recovery)."""


@command.command("cluster")
@click.argument("url")
@_point_options
@node_options(formats=True)
@json_option
def restore_cluster(
    new: NewNodes,
    *,
    url: str,
    key_file: str | None,
    at_ms: int | None,
    keeps_expired: bool,
    skip_damage: bool,
    as_json: bool,
) -> int:
    """Restore everything into the empty directories of a new cluster.

    With --config, run the command once on each node, with the same --at, --brokers and --label.

    If the backup has a mirror, each broker must use it as its tiered storage. Any other store is rejected, or
    only causes a warning with --skip-damage.

    If the new brokers let offsets expire, as Apache Kafka's do after a week, set offsets.retention.minutes
    above the restore point's age before you start them.
    """
    damages: set[str] = set()

    async def restore(repository: Repository) -> NewCluster:
        point = await find_point(repository, at_ms)
        cluster = plan_new_cluster(new, point, await repository.history(point), keeps_expired=keeps_expired)
        require_exact_point(cluster, nodes, at_ms)

        if skip_damage:
            repository.on_damage = lambda damage: damages.add(str(damage))
        elif "broker" in nodes[0].config.roles:  # controllers don't read data objects
            await repository.check_listing(point)

        await check_history(cluster, nodes, mirror_of=repository.cluster_id, only_warns=skip_damage)
        await write_nodes(repository, cluster, nodes)
        return cluster

    with new.on_disk() as nodes:
        cluster = run_on_backup(url, key_file, restore)
        finish_restore(new, cluster, as_json=as_json, damages=sorted(damages))
    _warn_about(damages)
    return EXIT_PROBLEMS if damages else 0


@command.command("topics")
@cluster_options("URL", is_change=True)
@click.option(
    "--topic",
    "topics",
    multiple=True,
    required=True,
    metavar="TOPIC",
    help="A topic to restore. Can be repeated.",
)
@click.option("--as", "new_name", metavar="NAME", help="Restore a single topic under this name.")
@click.option(
    "--tier",
    type=FILE,
    metavar="FILE",
    help="A server.properties file that points to the mirror, for tiered data.",
)
@_point_options
@json_option
def restore_topics(
    target: TargetCluster,
    url: str,
    *,
    topics: tuple[str, ...],
    new_name: str | None,
    tier: str | None,
    key_file: str | None,
    at_ms: int | None,
    keeps_expired: bool,
    skip_damage: bool,
    as_json: bool,
) -> int:
    """Restore topics and their group offsets into a running cluster."""
    if new_name and len(set(topics)) > 1:
        raise click.UsageError(
            "--as applies to a single topic. Restore the other topics with another command."
        )

    settings = tier_settings(tier) if tier else None
    mirror = open_tier(settings) if settings else None
    damages: set[str] = set()

    async def restore(repository: Repository) -> tuple[str, list[RestoredTopic]]:
        point = await find_point(repository, at_ms, topics)
        if skip_damage:
            repository.on_damage = lambda damage: damages.add(str(damage))
        elif settings and any(
            copy.has_history for partition, copy in point.copies() if partition.topic in topics
        ):
            await require_mirror(
                settings, store_from_url(settings.url, settings.s3_options), repository.cluster_id
            )
        warn_about_point(point, keeps_expired=keeps_expired, option="--keep-expired")

        restores = []
        for topic in dict.fromkeys(topics):
            await _warn_about_predecessor(repository, point, topic)
            restores.append(
                TopicRestore(
                    repository, point, topic, new_name or topic, keeps_expired=keeps_expired, mirror=mirror
                )
            )
        return format_point_time(point.point_ms), await _run_all(target, restores)

    time, results = run_on_backup(url, key_file, restore)

    lines = [
        f"Restored the state as of {time}.",
        *(line for result in results for line in _topic_lines(result)),
    ]
    fields = {"time": time, "topics": list(map(_topic_json, results)), "damages": sorted(damages)}
    print(json.dumps(fields, indent=2) if as_json else escape_control_chars("\n".join(lines), keep="\n"))
    _warn_about(damages)
    return EXIT_PROBLEMS if damages or any(result.refusals for result in results) else 0


def _warn_about(damages: set[str]) -> None:
    if damages:
        click.echo(
            f"Warning: {' '.join(sorted(damages))} The records in these objects are missing. Transactions "
            "around them may be incomplete or wrongly committed, and groups may repeat records.",
            err=True,
        )


async def _warn_about_predecessor(repository: Repository, point: Manifest, topic: str) -> None:
    if earlier := await find_predecessor(repository, point, topic):
        click.echo(
            f"Warning: {topic} was deleted and recreated, and this restores the new topic. For the deleted "
            f"topic, use --at {format_point_time(earlier.point_ms)}",
            err=True,
        )


async def _run_all(target: TargetCluster, restores: list[TopicRestore]) -> list[RestoredTopic]:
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
    return results


def _topic_json(result: RestoredTopic) -> dict[str, Any]:
    return {
        "name": result.name,
        "records": result.records,
        "groupOffsets": result.positions,
        "groupErrors": result.refusals,
        "hasExpiredRecords": result.has_expired_records,
    }


def _topic_lines(result: RestoredTopic) -> Iterator[str]:
    yield f"The topic {result.name} has {result.records:,} records."
    if result.has_expired_records:
        yield (
            "Its oldest records are past the retention period, so the brokers may delete them within "
            "a week, or sooner if the retention is shorter. To keep them, delete the topic, and restore it "
            "with --keep-expired."
        )
    for group in result.positions:
        yield _group_line(result, group)


def _group_line(result: RestoredTopic, group: str) -> str:
    if group not in result.refusals:
        return f"The group {group} will resume where it left off."
    offsets = " ".join(f"{result.name},{index},{offset}" for index, offset in result.positions[group].items())
    return (
        f"The offsets of the group {group} were NOT set. {result.refusals[group]} They should be: {offsets}"
    )
