"""`ottla completion`: complete commands, options, topics and groups in bash, zsh or fish."""

import asyncio
import io
import os
import re
import shlex
import sys
from collections.abc import Awaitable, Callable, Iterable
from contextlib import redirect_stderr, redirect_stdout
from typing import Final

from ottla.cli.catalogue import run_command
from ottla.cli.commands.help import commands
from ottla.cli.shared.cluster_connection import with_admin
from ottla.cli.shared.overview.options import ADDRESS
from ottla.client.attempt import CallTimedOut
from ottla.client.cluster import Cluster
from ottla.client.core.admin.topics import list_topics
from ottla.client.groups import NodesUnknown, all_groups
from ottla.ottla_command import launcher
from ottla.protocol.errors import ApiError

HELP: Final = """\
Print a script for a shell. It completes commands, options, and the names of existing topics and groups, for
`ottla` and for Kafka's scripts such as kafka-topics.sh.

usage: ottla completion bash|zsh|fish

  bash   source <(ottla completion bash)          in ~/.bashrc
  zsh    source <(ottla completion zsh)           in ~/.zshrc, after compinit
  fish   ottla completion fish | source           in ~/.config/fish/config.fish
"""
_SCRIPTS: Final = {
    "bash": """\
_ottla() {
  local IFS=$'\\n'
  COMPREPLY=($(OTTLA completion --bash-words "${COMP_WORDS[@]:0:COMP_CWORD+1}" 2>/dev/null))
}
complete -o default -o nosort -F _ottla ottla TOOLS
""",
    "zsh": """\
_ottla() {
  local found=("${(@f)$(OTTLA completion --words "${(@)words[1,CURRENT]}" 2>/dev/null)}")
  [[ -n "$found" ]] && compadd -V ottla -- $found || _files
}
compdef _ottla ottla TOOLS
""",
    "fish": """\
for tool in ottla TOOLS
  complete -c $tool -f -a '(OTTLA completion --words (commandline -opc) (commandline -ct) 2>/dev/null)'
end
""",
}
"""By shell. OTTLA is replaced by the command that starts `ottla`, TOOLS by the names of Kafka's scripts."""
_OPTION: Final = re.compile(r"(?<![\w-])--[a-z][\w.-]*")
_PATIENCE_S: Final = 1.0
_NEARBY: Final = "localhost:9092"
_TOOLS: Final = {tool: name for name, summary in commands() for tool in re.findall(r"kafka-[\w-]+", summary)}
"""The `ottla` command for each of Kafka's tools."""
_NameFetcher = Callable[[Cluster], Awaitable[Iterable[str]]]
_BREAKS: Final = ":="
"""Bash also splits words at these characters (COMP_WORDBREAKS)."""


def run(arguments: list[str]) -> int:
    match arguments:
        case ["--words", *words]:
            return _print_lines(candidates(words))
        case ["--bash-words", *words]:
            words = _join_words(words)
            return _print_lines(_replacement(each, words[-1]) for each in candidates(words))
        case [shell] if shell in _SCRIPTS:
            script = _SCRIPTS[shell].replace("TOOLS", " ".join(f"{tool}.sh" for tool in _TOOLS))
            sys.stdout.write(script.replace("OTTLA", shlex.join(launcher())))
            return 0
        case ["-h" | "--help"]:
            sys.stdout.write(_help())
            return 0
    sys.stderr.write(_help())
    return 2


def _help() -> str:
    """Return the help text with commands that work in any folder, as those in a shell's start file must."""
    return HELP.replace("ottla completion", shlex.join((*launcher(), "completion")))


def _print_lines(lines: Iterable[str]) -> int:
    sys.stdout.write("".join(f"{line}\n" for line in lines))
    return 0


async def _topics(cluster: Cluster) -> list[str]:
    return [topic.name for topic in await cluster.call(list_topics())]


async def _partitions(cluster: Cluster) -> list[str]:
    view = await cluster.refresh(None)
    return [f"{topic}-{number}" for topic in view.topics for number in view.partitions_of(topic)]


async def _groups(cluster: Cluster) -> list[str]:
    return [group.id for group in await all_groups(cluster)]


_VALUES_AFTER: Final[dict[str, _NameFetcher]] = {
    "--topic": _topics,
    "topics": _topics,
    "tail": _topics,
    "--group": _groups,
    "groups": _groups,
    "group": _groups,
    "topic": _topics,
    "partition": _partitions,
}
"""Functions that return the possible values after these words."""


def candidates(words: list[str]) -> list[str]:
    """Return the completions of the last of `words`. The first word is `ottla` or one of Kafka's scripts."""
    program, *before, begun = [*words, ""] if len(words) == 1 else words
    tool = os.path.basename(program).removesuffix(".sh")
    before = [_TOOLS[tool], *before] if tool in _TOOLS else before
    option, equals, value = begun.partition("=")
    if equals and option in _VALUES_AFTER:
        return [
            f"{option}={each}"
            for each in _starting_with(value, _names(_VALUES_AFTER[option], _address(before)))
        ]
    if not before:
        found: Iterable[str] = (name for name, _ in commands())
    elif begun.startswith("-"):
        found = _options(before[0])
    elif (named := _last_without_address(before)) in _VALUES_AFTER:
        found = _names(_VALUES_AFTER[named], _address(before))
    elif named == "explain":
        found = ("group", "partition", "topic")
    else:
        found = ()
    return _starting_with(begun, found)


def _starting_with(begun: str, found: Iterable[str]) -> list[str]:
    return sorted(each for each in found if each.startswith(begun))


def _options(command: str) -> set[str]:
    """Return the options in the help text of the command, and in that of Kafka's tool with the same name."""
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        for name in {command, f"{command}-tool"} & {name for name, _ in commands()}:
            run_command(name, ["--help"])
    return set(_OPTION.findall(output.getvalue()))


def _last_without_address(words: list[str]) -> str:
    """Return the last word that is not an address: in `topics HOST:PORT` it is `topics`."""
    return next((word for word in reversed(words) if not ADDRESS.fullmatch(word)), "")


def _address(words: list[str]) -> str:
    """Return the first address in the command line, or the default."""
    values = (word.rpartition("=")[2] for word in words)
    return next((value for value in values if ADDRESS.fullmatch(value)), _NEARBY)


def _names(ask: _NameFetcher, address: str) -> Iterable[str]:
    """Get names from the cluster, or nothing if it does not respond within a second."""

    async def ask_in_time(cluster: Cluster) -> Iterable[str]:
        async with asyncio.timeout(_PATIENCE_S):
            return await ask(cluster)

    try:
        with redirect_stdout(io.StringIO()):
            return with_admin(address, {}, ask_in_time)
    except (ApiError, CallTimedOut, NodesUnknown, TimeoutError):
        return ()


def _join_words(words: Iterable[str]) -> list[str]:
    """Undo bash's word splitting: `localhost`, `:`, `9092` become `localhost:9092`."""
    found: list[str] = []
    is_after_break = False
    for word in words:
        is_break = bool(word) and not word.strip(_BREAKS)
        if found and (is_break or is_after_break):
            found[-1] += word
        else:
            found.append(word)
        is_after_break = is_break
    return found


def _replacement(candidate: str, typed: str) -> str:
    """Return the part of `candidate` that bash inserts: it replaces what is typed after the last break."""
    return candidate[max(typed.rfind(each) for each in _BREAKS) + 1 :]
