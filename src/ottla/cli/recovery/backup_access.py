"""The options and error reporting shared by `ottla backup`, `ottla restore` and `ottla standby`."""

import asyncio
import logging
import os
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Final, TypeVar

import click

from ottla.backup.errors import BackupError, DamagedObject
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import tiered_topics
from ottla.cli.terminal.options import FILE
from ottla.cli.terminal.output import escape_control_chars
from ottla.client.runtime.ports import wall_ms
from ottla.host.allocator import share_one_arena
from ottla.host.object_stores.urls import store_from_url
from ottla.host.ports import StoreUnavailable
from ottla.ottla_command import ottla_command
from ottla.overview.phrases import format_duration
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.overview.units import parse_duration
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.tiering import StoreSettings, store_settings
from ottla.server.node.configuration.files import read_properties_file

KEY_VARIABLE: Final = "OTTLA_BACKUP_KEY"
_KEY_LENGTH_MIN: Final = 16
_OLD_MS: Final = 3_600_000
Result = TypeVar("Result")
key_option = click.option(
    "--key-file",
    type=FILE,
    metavar="FILE",
    help=f"The backup's encryption key. Default: the {KEY_VARIABLE} variable.",
)


def read_key(key_file: str | None) -> bytes | None:
    """Read the encryption key from the file or the environment, or return None if neither is set."""
    try:
        key = (
            Path(key_file).read_bytes() if key_file else os.fsencode(os.environ.get(KEY_VARIABLE, ""))
        ).strip()
    except OSError as error:
        raise click.ClickException(f"Can't read the key {key_file}: {error.strerror}.") from None

    if (key or key_file) and len(key) < _KEY_LENGTH_MIN:
        raise click.ClickException(f"A key must have at least {_KEY_LENGTH_MIN} characters.")
    return key or None


def time_ms(text: str) -> int:
    """Parse the `--at` option."""
    try:
        return parse_time(text, wall_ms(), None)
    except ReadRefused as error:
        raise click.BadParameter(str(error)) from None


def duration_ms(text: str) -> int:
    """Parse the `--keep` or `--window` option."""
    if parsed_ms := parse_duration(text):
        return parsed_ms
    raise click.BadParameter(f"Invalid duration {text!r}. Use a value such as 30d, 12h or 15min.")


at_option = click.option(
    "--at",
    "at_ms",
    type=time_ms,
    metavar="TIME",
    help="Use the latest restore point up to this time, such as '2026-03-01 14:30' or 15m.",
)
limit_option = click.option(
    "--limit", type=click.IntRange(1), default=10, metavar="N", help="Show the latest N restore points."
)
keep_expired_option = click.option(
    "--keep-expired",
    "keeps_expired",
    is_flag=True,
    help="Set retention.ms=-1 so that brokers keep old records.",
)


def tier_settings(file: str) -> StoreSettings:
    """Read the tiered storage settings from a broker's properties file. Raises ConfigException if invalid."""
    return store_settings(BrokerValues(read_properties_file(file)))


def warn_about_point(manifest: Manifest, *, keeps_expired: bool, option: str) -> None:
    """Warn about anything that would be missing after restoring to this point.

    `option` is the flag or variable to suggest for keeping expired records.
    """
    for omission in manifest.restore_point.omissions:
        click.echo(escape_control_chars(f"Warning: {omission}"), err=True)
    if excluded := ", ".join(manifest.restore_point.excluded):
        click.echo(
            escape_control_chars(f"Warning: The backup was made without these topics: {excluded}"), err=True
        )

    if not manifest.history_object and (tiered := ", ".join(tiered_topics(manifest))):
        advice = "The backup has no mirror, so all their records are restored to the disks."
        click.echo(escape_control_chars(f"Warning: These topics were tiered: {tiered}. {advice}"), err=True)

    if (age_ms := wall_ms() - manifest.point_ms) > _OLD_MS and not keeps_expired:
        click.echo(
            f"Warning: The restore point is {format_duration(age_ms)} old. Brokers may delete the records "
            f"whose retention has expired since then. To keep them, restore with {option}.",
            err=True,
        )


def format_end_offsets(manifest: Manifest) -> str:
    """Format the restored end offsets, with one line per topic."""
    lines = [
        f"  {topic}: " + " ".join(f"{index}={end}" for index, end in enumerate(ends))
        for topic, ends in manifest.restored_ends().items()
    ]
    title = "Restored end offsets, as PARTITION=OFFSET. Offsets that are stored elsewhere must not be higher:"
    return escape_control_chars("\n".join([title, *lines]), keep="\n")


def backup_command(action: str, url: str, key_file: str | None, *more: str) -> str:
    """Build an `ottla backup` command line for the same backup, for the user to copy and paste."""
    return ottla_command("backup", action, url, *(("--key-file", key_file) if key_file else ()), *more)


def log_to_stderr() -> None:
    logging.addLevelName(logging.WARNING, "WARN")
    logging.basicConfig(format="[%(asctime)s] %(levelname)s %(message)s")


async def open_backup(url: str, key_file: str | None) -> Repository:
    """Open an existing backup, raising BackupError or StoreUnavailable on failure."""
    return await Repository.open(store_from_url(url), read_key(key_file))


def run_reporting_errors(work: Coroutine[None, None, Result]) -> Result:
    """Run `work` and return its result, reporting backup and storage failures as command errors."""
    log_to_stderr()
    share_one_arena()
    try:
        return asyncio.run(work)
    except (BackupError, StoreUnavailable, CorruptBatch) as error:
        raise click.ClickException(str(error)) from None


def run_on_backup(url: str, key_file: str | None, work: Callable[[Repository], Awaitable[Result]]) -> Result:
    """Open an existing backup, pass it to `work`, and return the result."""

    async def run() -> Result:
        try:
            return await work(await open_backup(url, key_file))
        except DamagedObject as damage:
            advice = f"To find the intact restore points: {backup_command('verify', url, key_file)}"
            raise BackupError(
                f"{damage}\n{advice}\nTo skip damaged objects, restore with --skip-damage."
            ) from None

    return run_reporting_errors(run())
