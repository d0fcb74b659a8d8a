"""The root click group, which imports a command only when it is run or tab-completed."""

from importlib import import_module
from typing import TYPE_CHECKING

import click

from ottla.cli.catalogue import (
    COMMANDS_BY_TASK,
    HIDDEN_COMMANDS,
    OWN_MODULES,
    SYNONYMS,
    TOOL_MODULES,
    summary,
)
from ottla.cli.terminal.options import ConnectionOption
from ottla.ottla_command import ottla_command

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem


class _Root(click.Group):
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name in OWN_MODULES:
            command: click.Command = import_module(OWN_MODULES[cmd_name]).command
            _list_connection_options_last(command)
            return command

        from difflib import get_close_matches

        similar = get_close_matches(cmd_name, OWN_MODULES | TOOL_MODULES, n=1)
        if cmd_name in SYNONYMS:
            similar = [SYNONYMS[cmd_name]]

        if similar and not ctx.resilient_parsing:
            ctx.fail(f"No such command {cmd_name!r}. Did you mean {ctx.command_path} {similar[0]}?")
        return None

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, OWN_MODULES))
        for task, names in COMMANDS_BY_TASK.items():
            with formatter.section(task):
                formatter.write_dl([(name.ljust(width), summary(name)) for name in names])
        formatter.write(f"\nKafka's tools, such as kafka-topics.sh: {ctx.command_path} help kafka\n")

    def shell_complete(self, ctx: click.Context, incomplete: str) -> "list[CompletionItem]":
        from click.shell_completion import CompletionItem

        names = [name for name in OWN_MODULES | TOOL_MODULES if name.startswith(incomplete)]
        return [CompletionItem(name, help=summary(name)) for name in names if name not in HIDDEN_COMMANDS]


def _list_connection_options_last(command: click.Command) -> None:
    command.params.sort(key=lambda parameter: isinstance(parameter, ConnectionOption))
    for subcommand in command.commands.values() if isinstance(command, click.Group) else ():
        _list_connection_options_last(subcommand)


ROOT = _Root(
    help="Ottla: an independent implementation of Apache Kafka in Python.",
    options_metavar="[--version]",
    context_settings={"help_option_names": ["-h", "--help"], "show_default": True, "max_content_width": 110},
)


def run_command(arguments: list[str]) -> int:
    """Run one of Ottla's commands and return its exit code: 1 on failure, 2 for a usage error."""
    try:
        with ROOT.make_context(ottla_command(), list(arguments)) as context:
            return ROOT.invoke(context) or 0
    except click.exceptions.Exit as exit_:
        return exit_.exit_code
    except click.UsageError as error:
        error.show()
        return 2
    except click.ClickException as error:
        click.echo(f"ottla {arguments[0]}: {error.message}", err=True)
    except click.Abort:
        click.echo("Nothing was changed.", err=True)
    return 1
