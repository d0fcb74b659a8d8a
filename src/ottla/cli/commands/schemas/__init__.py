"""`ottla schemas`: list, show, compare, register and check schemas."""

from ottla.cli.commands.schemas.checking import check
from ottla.cli.commands.schemas.commands import configure, diff, list_subjects, register, show
from ottla.cli.terminal.default_group import DefaultGroup

command = DefaultGroup(
    commands=[list_subjects, show, diff, register, configure, check],
    help="Manage the schemas in a registry. The exit code is 3 if a schema is not compatible.",
)
