"""Generate docs/operations/commands.md from the list that `bin/ottla help` prints."""

from typing import Final

from ottla.cli.catalogue import COMMANDS_BY_TASK, TOOL_MODULES, summary

_HEAD: Final = """\
# Commands

Run a command as `bin/ottla COMMAND`. `bin/ottla COMMAND --help` shows its options. A command based on one
of Kafka's tools has the same options, output and exit codes, and is also in `bin/` under Kafka's name.

Ottla's own commands exit with 1 after a failure, with 2 if the command line is invalid, and with 3 if they
ran successfully but found a problem.
"""


def commands_page() -> str:
    """Return the contents of docs/operations/commands.md."""
    page = _HEAD
    for title, names in (COMMANDS_BY_TASK | {"Kafka's tools": tuple(TOOL_MODULES)}).items():
        page += f"\n## {title}\n\n| Command | What it does |\n|---|---|\n"
        page += "".join(f"| `{name}` | {summary(name)} |\n" for name in names)
    return page
