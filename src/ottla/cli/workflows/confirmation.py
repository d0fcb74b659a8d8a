"""Walks the user through a single change: previews it, asks for confirmation, and reports the result."""

import json
from collections.abc import Awaitable, Callable
from typing import NamedTuple

import click

from ottla.cli.targets.addresses import TargetCluster
from ottla.cli.terminal.options import combined, confirm, json_option, reject_json_with_prompt, yes_option
from ottla.cli.terminal.output import Screen, render

change_options = combined(
    click.option("--dry-run", is_flag=True, help="Preview the change without applying it."),
    yes_option,
    json_option,
)


class Confirmation(NamedTuple):
    """The values of a command's `change_options`, which control how a change is confirmed."""

    target: TargetCluster
    dry_run: bool
    yes: bool
    as_json: bool

    async def carry_out(
        self,
        make: Callable[[], Awaitable[object]],
        *,
        effect: Screen,
        fields: dict[str, object],
        done: str | Callable[[], str],
        is_risky: bool = True,
    ) -> None:
        """Show the `effect`, call `make` if the user agrees, and print `done` or its result.

        With `--json`, `fields` is printed instead. If `is_risky` is false, the change is made without asking.
        """
        is_agreed = self.yes or not is_risky
        reject_json_with_prompt(as_json=self.as_json, yes=is_agreed, dry_run=self.dry_run)

        if not self.as_json:
            print(render(effect), flush=True)

        if not self.dry_run:
            if not is_agreed:
                confirm(f"Make this change at {self.target.bootstrap}?")
            await make()

        if self.as_json:
            status = "planned" if self.dry_run else "done"
            print(json.dumps({"status": status, "cluster": self.target.bootstrap, **fields}, indent=2))
        elif self.dry_run:
            print(render(["Nothing was changed."]))
        else:
            print(render([done if isinstance(done, str) else done()]))
