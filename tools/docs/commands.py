"""Generate docs/operations/commands.md from the list that `bin/ottla help` prints."""

from typing import Final

from ottla.cli.catalogue import COMMANDS_BY_TASK, TOOL_MODULES, summary

_HEAD: Final = """\
# Commands

Run a command with `bin/ottla COMMAND`, and add `--help` to see its options. The commands that replace Kafka's
tools use the same options, output and exit codes, and are also available in `bin/` under their Kafka names.

Ottla's own commands exit with status 1 if they fail, 2 if the command line is invalid, and 3 if they ran
successfully but found a problem.
"""


def commands_page() -> str:
    """Return the contents of docs/operations/commands.md."""
    page = _HEAD
    for title, names in (COMMANDS_BY_TASK | {"Kafka's tools": tuple(TOOL_MODULES)}).items():
        page += f"\n## {title}\n\n| Command | What it does |\n|---|---|\n"
        page += "".join(f"| `{name}` | {summary(name)} |\n" for name in names)
    return page
