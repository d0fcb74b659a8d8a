"""`ottla completion`: complete commands, options, topics and groups in a shell."""

import io
import os
import re
from contextlib import redirect_stderr, redirect_stdout

import click
from click.shell_completion import BashComplete, CompletionItem, FishComplete, ShellComplete, ZshComplete

from ottla.cli.catalogue import COMPLETION_VARIABLE, TOOL_MODULES, resolve_alias, run_tool, summary

_SHELLS = {shell.name: shell for shell in (BashComplete, ZshComplete, FishComplete)}


@click.command()
@click.argument("shell", type=click.Choice(_SHELLS))
def command(shell: str) -> None:
    """Print a completion script for ottla and for Kafka's scripts, such as kafka-topics.sh.

    Put these programs on your PATH, and add one line to your shell's startup file:

    \b
    ~/.bashrc                    source <(ottla completion bash)
    ~/.zshrc, after compinit     source <(ottla completion zsh)
    ~/.config/fish/config.fish   ottla completion fish | source
    """
    scripts = [
        f"{script}.sh" for name in TOOL_MODULES for script in re.findall(r"kafka-[\w-]+", summary(name))
    ]
    for program in ("ottla", *scripts):
        completer = _SHELLS[shell](command, {}, program, COMPLETION_VARIABLE)
        click.echo(completer.source_template % completer.source_vars())


def print_completions(root: click.Command, arguments: list[str]) -> int:
    """Answer a completion request. For a Kafka script, `arguments` holds the tool's name."""
    if (shell := _SHELLS.get(os.environ[COMPLETION_VARIABLE].removesuffix("_complete"))) is None:
        return 2

    completer = shell(root, {}, "ottla", COMPLETION_VARIABLE)
    words, incomplete = completer.get_completion_args()
    # Bash splits `--option=host:port` into five words.
    joined = "\n".join(word for word in words if word != "=").replace("\n:\n", ":")
    for item in completions(root, [*arguments, *joined.splitlines()], incomplete):
        click.echo(completer.format_completion(item))
    return 0


def completions(root: click.Command, words: list[str], incomplete: str) -> list[CompletionItem]:
    """Return the completions of the word `incomplete`, which follows `ottla WORDS`."""
    words = resolve_alias(words)
    completed = _tool_options(words.pop(0)) if words and words[0] in TOOL_MODULES else root
    return ShellComplete(completed, {}, "ottla", COMPLETION_VARIABLE).get_completions(words, incomplete)


def _tool_options(tool: str) -> click.Command:
    """Build a Click command from the options that a Kafka tool lists in its help."""
    from ottla.cli.targets.name_completion import complete_groups, complete_topics

    with redirect_stdout(io.StringIO()) as output, redirect_stderr(output):
        run_tool(tool, ["--help"])

    completers = {"--topic": complete_topics, "--group": complete_groups}
    options: list[click.Parameter] = [
        click.Option(
            [name, re.sub(r"\W", "_", name[2:])],
            type=click.Path(),
            is_flag=False,
            flag_value="",
            shell_complete=completers.get(name),
        )
        for name in sorted(set(re.findall(r"(?<![\w-])--[a-z][\w.-]*\w", output.getvalue())))
    ]
    return click.Command(tool, params=options, add_help_option=False)
