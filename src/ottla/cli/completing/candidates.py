"""Finds completions: commands, options from the help text, topics and groups."""

import asyncio
import io
import os
import re
from collections.abc import Awaitable, Callable, Iterable
from contextlib import redirect_stderr, redirect_stdout
from typing import Final

from ottla.cli.commands.help import commands
from ottla.cli.main import run
from ottla.cli.shared.overview.options import ADDRESS
from ottla.cli.shared.session import with_admin
from ottla.client.attempt import CallTimedOut
from ottla.client.cluster import Cluster
from ottla.client.core.admin.topics import list_topics
from ottla.client.groups import NodesUnknown, all_groups
from ottla.protocol.errors import ApiError

_OPTION: Final = re.compile(r"(?<![\w-])--[a-z][\w.-]*")
_PATIENCE_S: Final = 1.0
_NEARBY: Final = "localhost:9092"
TOOLS: Final = {tool: name for name, summary in commands() for tool in re.findall(r"kafka-[\w-]+", summary)}
"""The `ottla` command for each of Kafka's tools."""
Names = Callable[[Cluster], Awaitable[Iterable[str]]]


async def _topics(cluster: Cluster) -> list[str]:
    return [topic.name for topic in await cluster.call(list_topics())]


async def _groups(cluster: Cluster) -> list[str]:
    return [group.id for group in await all_groups(cluster)]


_VALUES_AFTER: Final[dict[str, Names]] = {
    "--topic": _topics,
    "topics": _topics,
    "--group": _groups,
    "groups": _groups,
}
"""Functions that return the possible values after these words."""


def candidates(words: list[str]) -> list[str]:
    """Return the completions of the last of `words`. The first word is `ottla` or one of Kafka's scripts."""
    program, *before, begun = [*words, ""] if len(words) == 1 else words
    tool = os.path.basename(program).removesuffix(".sh")
    before = [TOOLS[tool], *before] if tool in TOOLS else before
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
            run([name, "--help"])
    return set(_OPTION.findall(output.getvalue()))


def _last_without_address(words: list[str]) -> str:
    """Return the last word that is not an address: in `topics HOST:PORT` it is `topics`."""
    return next((word for word in reversed(words) if not ADDRESS.fullmatch(word)), "")


def _address(words: list[str]) -> str:
    """Return the first address in the command line, or the default."""
    values = (word.rpartition("=")[2] for word in words)
    return next((value for value in values if ADDRESS.fullmatch(value)), _NEARBY)


def _names(ask: Names, address: str) -> Iterable[str]:
    """Get names from the cluster, or nothing if it does not respond within a second."""

    async def ask_in_time(cluster: Cluster) -> Iterable[str]:
        async with asyncio.timeout(_PATIENCE_S):
            return await ask(cluster)

    try:
        with redirect_stdout(io.StringIO()):
            return with_admin(address, {}, ask_in_time)
    except (ApiError, CallTimedOut, NodesUnknown, TimeoutError):
        return ()
