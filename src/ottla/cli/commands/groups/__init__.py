"""`ottla groups`: show consumer lag, reset offsets, and skip or reprocess records."""

from ottla.cli.commands.groups.changes import delete, reset_offsets
from ottla.cli.commands.groups.requests import cancel, reprocess, skip
from ottla.cli.commands.groups.show import describe, list_groups, show_any
from ottla.cli.terminal.default_group import DefaultGroup

command = DefaultGroup(
    commands=[show_any, list_groups, describe, reset_offsets, skip, reprocess, cancel, delete],
    help="Inspect and manage groups. Without COMMAND, list all groups or describe GROUP.\n\nWith "
    "--list, this runs kafka-groups.sh: see groups-tool --help.",
)
