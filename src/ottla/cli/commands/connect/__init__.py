"""`ottla connect`: inspect and manage connectors, or run a Connect worker."""

from ottla.cli.commands.connect import apply, confirm_offsets, lifecycle, show, snapshot, start
from ottla.cli.terminal.default_group import DefaultGroup

command = DefaultGroup(
    commands=[
        show.command,
        start.command,
        apply.command,
        lifecycle.pause,
        lifecycle.resume,
        lifecycle.restart,
        snapshot.snapshot,
        snapshot.dismiss,
        confirm_offsets.command,
    ],
    help="Inspect and manage connectors, or run a worker. Without COMMAND, show all connectors or the tasks "
    "of NAME. The exit code is 3 if a connector has a problem.",
)
