"""`ottla acls`: list, allow, deny and delete permissions (ACLs)."""

from ottla.cli.commands.acls.subcommands import allow, delete, deny, list_acls
from ottla.cli.terminal.default_group import DefaultGroup

command = DefaultGroup(
    commands=[list_acls, allow, deny, delete],
    help="Show and change access control lists (ACLs). Without COMMAND, list them.\n\n"
    "With --list, --add or --remove, this is kafka-acls.sh: see help acls-tool.",
)
