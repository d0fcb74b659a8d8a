"""Shows a set of planned changes, asks for confirmation, and applies them."""

import json
from collections.abc import Sequence
from typing import Final

import click

from ottla.cli.terminal.options import confirm
from ottla.cli.terminal.output import escape_control_chars
from ottla.operations.apply.change import ApplyRefused, PlannedChange, check_plan
from ottla.overview.phrases import join_truncated
from ottla.protocol.errors import KafkaError
from ottla.web.http_client import PeerUnreachable

_SIGNS: Final = {"create": "+", "change": "~", "delete": "-"}
_COLOURS: Final = {"+": "green", "-": "red", "~": "yellow", "!": "bright_red"}


async def apply_plan(
    planned: Sequence[PlannedChange], *, prune: bool, dry_run: bool, yes: bool, as_json: bool
) -> None:
    """Show the planned changes, ask for confirmation, and apply them.

    Deletions are applied only if `prune` is true. If the plan is rejected, ApplyRefused is raised before
    anything has been changed.
    """
    changes = [change for change in planned if prune or change.action != "delete"]
    undeclared = [change.resource for change in planned if not prune and change.action == "delete"]
    check_plan(changes)

    if not as_json:
        _show(changes, undeclared)
    if changes and not dry_run:
        if not yes:
            confirm("Apply these changes?")
        await _make(changes, is_quiet=as_json)

    if as_json:
        print(json.dumps(_as_json(changes, dry_run=dry_run) | {"undeclared": undeclared}, indent=2))


def _show(changes: Sequence[PlannedChange], undeclared: Sequence[str]) -> None:
    for change in changes:
        details = [*change.details, *(f"! {warning}" for warning in change.warnings)]
        for line in (f"{_SIGNS[change.action]} {change.resource}", *(f"    {line}" for line in details)):
            click.secho(escape_control_chars(line), fg=_COLOURS.get(line.lstrip()[0]))

    if not changes:
        print("The cluster already matches the files.")
    if undeclared:
        print(
            escape_control_chars(
                f"Not in the files, and deleted only with --prune: {join_truncated(undeclared)}."
            )
        )


def _as_json(changes: Sequence[PlannedChange], *, dry_run: bool) -> dict[str, object]:
    return {
        "status": "planned" if dry_run else "done",
        "changes": [
            {
                "action": change.action,
                "resource": change.resource,
                "details": change.details,
                "warnings": change.warnings,
            }
            for change in changes
        ],
    }


async def _make(changes: Sequence[PlannedChange], *, is_quiet: bool) -> None:
    """Apply the changes in order, stopping at the first failure."""
    for count, change in enumerate(changes):
        try:
            await change.make()
        except (ApplyRefused, KafkaError, PeerUnreachable) as error:
            raise click.ClickException(
                f"Can't {change.action} {change.resource}: {error}\n{count} of {len(changes)} changes were "
                "applied. Run the command again to continue."
            ) from None
        if not is_quiet:
            print(escape_control_chars(f"{change.action.capitalize()}d {change.resource}."), flush=True)
