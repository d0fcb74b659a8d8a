"""Shows planned changes, asks, and makes them."""

from collections.abc import Sequence
from typing import Final

import click

from ottla.cli.toolkit.output import printable
from ottla.operations.apply.change import ApplyRefused, PlannedChange
from ottla.protocol.errors import KafkaError
from ottla.web.http_client import PeerUnreachable

_SIGNS: Final = {"create": "+", "change": "~", "delete": "-"}
_COLOURS: Final = {"+": "green", "-": "red", "~": "yellow", "!": "bright_red"}


def show_changes(changes: Sequence[PlannedChange]) -> None:
    for change in changes:
        details = [*change.details, *(f"! {warning}" for warning in change.warnings)]
        for line in (f"{_SIGNS[change.action]} {change.resource}", *(f"    {line}" for line in details)):
            click.secho(printable(line), fg=_COLOURS.get(line.lstrip()[0]))


def changes_json(changes: Sequence[PlannedChange], *, dry_run: bool) -> dict[str, object]:
    fields = ("action", "resource", "details", "warnings")
    return {
        "status": "planned" if dry_run else "done",
        "changes": [{name: getattr(change, name) for name in fields} for change in changes],
    }


async def make_changes(changes: Sequence[PlannedChange], *, is_quiet: bool = False) -> None:
    """Make the changes in order, and stop at the first failure."""
    for count, change in enumerate(changes):
        try:
            await change.make()
        except (ApplyRefused, KafkaError, PeerUnreachable) as error:
            raise click.ClickException(
                f"Can't {change.action} {change.resource}: {error}\n"
                f"{count} of {len(changes)} changes are made. Run the command again to continue."
            ) from None
        if not is_quiet:
            print(printable(f"{change.action.capitalize()}d {change.resource}."), flush=True)
