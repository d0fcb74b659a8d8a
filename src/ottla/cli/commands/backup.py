"""`ottla backup`: copy a running cluster to a directory or to S3."""

import asyncio
import json
import os
import sys
from contextlib import ExitStack, aclosing
from secrets import token_urlsafe
from typing import Any

import click

from ottla.backup.copying.backup import Backup, BackupOptions
from ottla.backup.copying.status import TIMEOUT_MS, StatusReporter
from ottla.backup.errors import BackupError, ClusterReplaced, DamagedObject, IncompleteBackup
from ottla.backup.mirror.hand_over import HandOver, store_warnings
from ottla.backup.mirror.mirror import MirrorStores
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point, format_point_time, last_manifests, restore_points
from ottla.backup.repository.repository import Repository
from ottla.backup.verification import VerifiedSeries, is_restorable, verify
from ottla.cli.clients.client_properties import ClientProperties, read_properties
from ottla.cli.recovery.backup_access import (
    at_option,
    backup_command,
    duration_ms,
    format_end_offsets,
    key_option,
    limit_option,
    log_to_stderr,
    open_backup,
    read_key,
    run_on_backup,
    tier_settings,
    time_ms,
)
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.terminal.options import FILE, confirm, json_option, yes_option
from ottla.cli.terminal.output import (
    EXIT_PROBLEMS,
    Screen,
    escape_control_chars,
    progress_bar,
    render,
    styled,
    table,
)
from ottla.client import Producer
from ottla.client.configuring.properties import client_properties
from ottla.client.connecting.cluster import Cluster
from ottla.host.health_socket import serve_health_checks
from ottla.host.object_stores.urls import store_from_url
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.host.system_calls import full_sync
from ottla.ottla_command import ottla_command
from ottla.overview.phrases import format_size
from ottla.protocol.topics import is_internal
from ottla.server.node.system.stop_signals import on_stop_signal


@click.group()
def command() -> None:
    """Back up a running cluster. URL is a directory, or s3://BUCKET/PREFIX."""


def _excludable_topic(name: str) -> str:
    if is_internal(name):
        raise click.BadParameter(f"No consistent restore point can be made without {name}.")
    return name


def _keep_ms(text: str) -> int:
    """Parse `--keep`, returning 0 for `forever`."""
    return 0 if text == "forever" else duration_ms(text)


@command.command()
@cluster_options("URL", service_flag="follow")
@click.option("--follow", is_flag=True, help="Keep running, and create a restore point every 5 seconds.")
@key_option
@click.option(
    "--no-encryption",
    is_flag=True,
    help="Don't encrypt the backup. Anyone who can read the store can read the records.",
)
@click.option(
    "--keep",
    type=_keep_ms,
    metavar="DURATION",
    help="Delete copies older than this, such as 30d, or keep them `forever`.",
)
@click.option(
    "--exclude",
    multiple=True,
    type=_excludable_topic,
    metavar="TOPIC",
    help="Exclude a topic. Can be repeated.",
)
@click.option(
    "--tier", type=FILE, metavar="FILE", help="A broker properties file with the tiered storage settings."
)
@click.option("--mirror", metavar="URL", help="With --tier: copy each remote segment once to this store.")
@click.option(
    "--allow-unencrypted-mirror",
    is_flag=True,
    envvar="OTTLA_BACKUP_ALLOW_UNENCRYPTED_MIRROR",
    help="Also mirror unencrypted segments, although the backup's key doesn't protect them.",
)
@click.option(
    "--take-over-mirror", is_flag=True, help="Take over another backup's mirror, as when changing keys."
)
@click.option("--new-base", is_flag=True, help="Copy everything again, for example after damage.")
@click.option(
    "--controller-config",
    type=FILE,
    metavar="FILE",
    help="Client properties for the controllers, which store the users. Default: --command-config.",
)
@json_option
def run(
    target: TargetCluster, url: str, *, follow: bool, key_file: str | None, as_json: bool, **options: Any
) -> int:
    """Copy new records and create a restore point.

    The exit code is 3 if the restore point is incomplete or may be unreliable.

    With --follow, the command runs as a service, and ignores OTTLA_COMMAND_CONFIG.
    """
    key = _required_key(key_file, is_declined=options["no_encryption"])
    mirror = _mirror_stores(options["tier"], options["mirror"], takes_over=options["take_over_mirror"])
    if key and mirror and not options["allow_unencrypted_mirror"]:
        mirror = mirror._replace(requires_encryption=True)

    file = options["controller_config"]
    controller_settings = ClientProperties(read_properties(file)).settings("ottla-backup") if file else None
    producer = Producer(
        bootstrap_servers=target.bootstrap,
        properties=client_properties(target.properties()),
        enable_idempotence=False,
        delivery_timeout_ms=TIMEOUT_MS,
    )
    reporter = StatusReporter(producer, follows=follow)

    last: Manifest | None = None

    async def on_point(manifest: Manifest) -> None:
        nonlocal last
        until_first_point.close()
        is_new = manifest.confirmed_ms <= manifest.point_ms
        if is_new and as_json:
            print(json.dumps(_point_json(manifest)), flush=True)
        elif is_new and (last is None or manifest.point_count == 1):
            print(_point_line(manifest) + (" Following. Press Ctrl+C to stop." if follow else ""), flush=True)

        last = manifest
        await reporter.report(manifest)

    async def back_up(cluster: Cluster) -> None:
        store = store_from_url(url, is_private=True, creates=True)
        repository = await Repository.open_or_create(store, key, (await cluster.refresh([])).cluster_id or "")
        backup_options = BackupOptions(
            follows=follow,
            keep_ms=options["keep"] or None,
            is_keep_chosen=options["keep"] is not None,
            needs_new_base=options["new_base"],
            excluded=frozenset(options["exclude"]),
            mirror=mirror,
            controller_settings=controller_settings,
            progress=until_first_point.enter_context(progress_bar("Copying")),
        )
        async with producer, serve_health_checks(reporter.problem):
            await _run_until_stopped(
                Backup(cluster, repository, backup_options, on_point), reporter, follows=follow
            )

    log_to_stderr()
    if follow:
        dump_stacks_on_sigquit()

    with ExitStack() as until_first_point:
        run_connected(target, back_up, is_service=follow)
    return EXIT_PROBLEMS if not follow and last and last.restore_point.omissions else 0


async def _run_until_stopped(backup: Backup, reporter: StatusReporter, *, follows: bool) -> None:
    running = asyncio.create_task(backup.run())
    if follows:
        on_stop_signal(lambda _: running.cancel())
    await asyncio.wait([running])
    if not running.cancelled():
        if isinstance(running.exception(), ClusterReplaced):
            await reporter.report_replacement()
        running.result()


def _mirror_stores(tier: str | None, mirror: str | None, *, takes_over: bool) -> MirrorStores | None:
    if bool(tier) != bool(mirror):
        raise click.UsageError("Specify both --tier and --mirror, or neither.")
    if takes_over and not mirror:
        raise click.UsageError("--take-over-mirror needs --tier and --mirror.")
    if not (tier and mirror):
        return None

    settings = tier_settings(tier)
    own = os.path.realpath(f"{settings.url}/{settings.key_prefix}")
    if own == os.path.realpath(mirror.removeprefix("file://")) and "endpoint" not in settings.s3_options:
        raise click.UsageError(
            "--mirror points to the cluster's own store. Choose an empty one at the second site."
        )

    source = store_from_url(settings.url, settings.s3_options)
    return MirrorStores(settings, source, store_from_url(mirror, creates=True), takes_over=takes_over)


def _required_key(key_file: str | None, *, is_declined: bool) -> bytes | None:
    key = read_key(key_file)
    if key and is_declined:
        raise click.UsageError("Specify either a key or --no-encryption.")
    if not key and not is_declined:
        raise click.UsageError(
            "A backup needs --key-file FILE, or --no-encryption. "
            f"To create a key: {ottla_command('backup', 'key', 'backup.key')}"
        )
    return key


def _point_line(manifest: Manifest) -> str:
    count = len(manifest.topics)
    size = format_size(manifest.series_bytes)
    return f"Restore point {format_point_time(manifest.point_ms)}: {count} topic{'s' * (count != 1)}, {size}."


def _point_json(manifest: Manifest) -> dict[str, Any]:
    return {
        "time": format_point_time(manifest.point_ms),
        "series": manifest.series,
        "topics": len(manifest.topics),
        "bytes": manifest.series_bytes,
        "brokers": manifest.restore_point.brokers,
        "omissions": manifest.restore_point.omissions,
    }


@command.command("list")
@click.argument("url")
@key_option
@limit_option
@at_option
@json_option
def list_points(url: str, key_file: str | None, limit: int, at_ms: int | None, as_json: bool) -> None:
    """Show the restore points and their sizes."""

    async def read(repository: Repository) -> dict[str, Any]:
        lasts = [last async for last in last_manifests(repository, sys.maxsize if at_ms is None else at_ms)]
        points = []
        try:
            async with aclosing(restore_points(repository, lasts)) as manifests:
                async for manifest in manifests:
                    points.append(_point_json(manifest))
                    if len(points) == limit:
                        break
        except DamagedObject as damage:
            click.echo(f"Warning: {damage} Run: {backup_command('verify', url, key_file)}", err=True)

        series = [
            {
                "series": last.series,
                "restorePoints": last.point_count,
                "first": format_point_time(last.first_point_ms) if last.point_count else None,
                "last": format_point_time(last.point_ms) if last.point_count else None,
                "bytes": last.series_bytes,
                "gaps": list(map(str, last.gaps)),
            }
            for last in lasts
        ]
        return {"clusterId": repository.cluster_id, "series": series, "restorePoints": points}

    listing = run_on_backup(url, key_file, read)
    print(json.dumps(listing, indent=2) if as_json else render(_list_screen(listing)))


def _list_screen(listing: dict[str, Any]) -> Screen:
    cluster_id = listing["clusterId"]
    series = listing["series"]
    restore_points = listing["restorePoints"]
    if not restore_points:
        return [f"The backup of cluster {cluster_id} has no restore point yet."]

    warnings = [*restore_points[0]["omissions"], *(gap for row in series for gap in row["gaps"])]
    return [
        f"The backup of the cluster {cluster_id}. Each series begins with a full copy.\n",
        table(
            ("SERIES", "POINTS", "FIRST", "LAST", "SIZE"),
            (
                (row["series"], row["restorePoints"], row["first"], row["last"], format_size(row["bytes"]))
                for row in series
            ),
        ),
        "",
        table(
            ("LATEST RESTORE POINTS", "TOPICS", "SIZE"),
            ((row["time"], row["topics"], format_size(row["bytes"])) for row in restore_points),
        ),
        *(styled(warning, "yellow") for warning in warnings),
    ]


@command.command("ends")
@click.argument("url")
@key_option
@click.option("--at", "at_ms", type=time_ms, metavar="TIME", required=True, help="The restore point's time.")
@json_option
def show_ends(url: str, key_file: str | None, at_ms: int, as_json: bool) -> None:
    """Show each partition's end offset after a restore.

    These are the same offsets that the restore command prints.
    """
    manifest = run_on_backup(url, key_file, lambda repository: find_point(repository, at_ms))
    time = format_point_time(manifest.point_ms)
    fields = {"time": time, "endOffsets": manifest.restored_ends()}
    print(
        json.dumps(fields, indent=2) if as_json else f"Restore point {time}.\n{format_end_offsets(manifest)}"
    )


@command.command("verify")
@click.argument("url")
@key_option
@click.option("--mirror", metavar="URL", help="The backup's mirror, if it has one.")
@json_option
def verify_objects(url: str, key_file: str | None, mirror: str | None, as_json: bool) -> int:
    """Verify the backup. Reads every object, and checks that the mirror contains all its segments.

    The exit code is 3 if the backup is damaged, has no restore point, or requires --mirror.
    """

    async def read(repository: Repository) -> list[VerifiedSeries]:
        with progress_bar("Verifying") as progress:
            return await verify(repository, progress, store_from_url(mirror) if mirror else None)

    results = run_on_backup(url, key_file, read)
    screen: Screen = [line for result in results for line in _series_screen(result)]
    if mirror and any(result.needs_mirror for result in results):
        screen.append(
            "The contents of the mirror's segments were not read. A running backup checks them one by one, "
            "and recopies missing or damaged segments if the cluster still has them."
        )

    if results and results[0].damage:
        declined = () if read_key(key_file) else ("--no-encryption",)
        mirroring = ("--tier", "FILE", "--mirror", mirror) if mirror else ()
        repair = backup_command("run", url, key_file, *declined, *mirroring, "--new-base")
        screen.append(f"To make usable restore points again: {repair}")

    print(
        json.dumps(list(map(_series_json, results)), indent=2)
        if as_json
        else render(screen or ["No restore point yet."])
    )
    return 0 if is_restorable(results) else EXIT_PROBLEMS


def _series_json(result: VerifiedSeries) -> dict[str, Any]:
    return {
        "series": result.series,
        "restorePoints": result.restore_points,
        "lastPointMs": result.last_point_ms,
        "bytes": result.bytes,
        "gaps": result.gaps,
        "needsMirror": result.needs_mirror,
        "mirrorProblem": result.mirror_problem,
        "damages": [result.damage] if result.damage else [],
    }


def _series_screen(result: VerifiedSeries) -> Screen:
    count = result.restore_points
    last = f", the last at {format_point_time(result.last_point_ms)}" if count else ""
    points = f"{count} {'readable' if result.mirror_problem else 'intact'} restore point{'s' * (count != 1)}"
    screen: Screen = [f"Series {result.series}: {format_size(result.bytes)}, {points}{last}."]
    screen += [styled(f"  {gap}", "yellow") for gap in result.gaps]
    if result.damage:
        screen.append(styled(f"  {result.damage} Later restore points of this series may need it.", "red"))
    if result.mirror_problem:
        screen.append(styled(f"  {result.mirror_problem}", "red"))
    return screen


@command.command("hand-over")
@cluster_options("[URL]", is_change=True)
@key_option
@click.option("--mirror", metavar="URL", help="The mirror that the restored brokers use as tiered storage.")
@click.option(
    "--erase", is_flag=True, help="After the hand-over: delete the old backup and unlisted remote segments."
)
@yes_option
def hand_over(
    target: TargetCluster,
    url: str | None = None,
    *,
    key_file: str | None,
    mirror: str | None,
    erase: bool,
    yes: bool,
) -> int:
    """End a drill and make the restored cluster permanent.

    This lets the restored cluster write to the mirror, and permanently stops the old backup at URL. Omit URL
    if the old backup is lost.

    --erase requires an up-to-date backup of the restored cluster. With --yes, that backup must also be
    complete. The exit code is 3 if a broker is configured with a store other than --mirror.
    """
    if not (url or mirror):
        raise click.UsageError("Specify the old backup's URL, its --mirror, or both.")

    async def change(cluster: Cluster) -> int:
        backup = await open_backup(url, key_file) if url else None
        handover = HandOver(cluster, backup, store_from_url(mirror) if mirror else None)
        try:
            await handover.check(erases=erase)
        except IncompleteBackup as problem:  # this can be permanent, for example after a segment is lost
            if yes:
                raise BackupError(
                    f"{problem} To erase anyway, run the command without --yes and confirm when prompted."
                ) from None
            print(f"Warning: {problem}")

        warnings = await store_warnings(cluster, mirror) if mirror else []
        print(f"The restored cluster {handover.cluster_id} is at {target.bootstrap}.")
        if url:
            print(
                f"All restore points at {url} will be deleted."
                if erase
                else f"The backup at {url} will stop permanently."
            )
        if mirror and erase:
            print(f"The segments at {mirror} that the cluster does not list will be deleted.")
        elif mirror:
            print(f"The cluster will write to {mirror}, and delete expired history there.")
        for warning in warnings:
            print(escape_control_chars(f"Warning: {warning}"))
        if not yes:
            confirm("Continue?")

        await (handover.erase() if erase else handover.run())
        print("Erased." if erase else "Handed over. Now start a backup with a new URL and a new mirror.")
        return EXIT_PROBLEMS if warnings else 0

    return run_connected(target, change)


@command.command("key")
@click.argument("file", type=FILE)
def create_key(file: str) -> None:
    """Write a new random key to FILE."""
    try:
        with open(
            file, "x", encoding="ascii", opener=lambda path, flags: os.open(path, flags, 0o600)
        ) as output:
            print(token_urlsafe(32), file=output, flush=True)
            full_sync(output.fileno())
    except OSError as error:
        raise click.ClickException(f"Can't create {file}: {error.strerror}.") from None

    print(
        f"Created {file}. Keep a copy away from the cluster and the backup: nothing can be restored without "
        "it."
    )
