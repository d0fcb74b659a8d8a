"""The names of all commands: Ottla's own in `commands/`, and Kafka's tools in `kafka/`."""

import os
from importlib import import_module
from typing import Final

from ottla.host.windows import require_unix

COMMANDS_BY_TASK: Final = {
    "Run": ("start", "console", "registry"),
    "Work with data": ("topics", "produce", "tail", "schemas", "connect", "dead-letters"),
    "Inspect and diagnose": ("status", "groups", "transactions"),
    "Operate": ("may-stop", "rebalance", "decommission", "backup", "restore", "standby"),
    "Set up": ("users", "acls", "apply", "export", "certificates", "completion", "help"),
}
"""Ottla's own commands, grouped by task.

Each name has a module in `commands/`, whose `command` is a click command.
"""
HIDDEN_COMMANDS: Final = ("container", "health")
"""Commands that the image runs. The help does not list them."""
SYNONYMS: Final = {
    "cluster": "status",
    "doctor": "status",
    "explain": "status",
    "consumers": "groups",
    "consume": "tail",
}
"""Words that are no commands, each with the command that its error points to."""
OWN_MODULES: Final = {
    name: f"ottla.cli.commands.{name.replace('-', '_')}"
    for names in (*COMMANDS_BY_TASK.values(), HIDDEN_COMMANDS)
    for name in names
}
_TOOL_ACTIONS: Final = {
    "acls": {"--add", "--list", "--remove"},
    "cluster": {"api-versions", "cluster-id", "list-endpoints", "unregister", "unregister-controller"},
    "groups": {"--list"},
    "topics": {"--alter", "--create", "--delete", "--describe", "--list"},
    "transactions": {
        "abort",
        "describe",
        "describe-producers",
        "find-hanging",
        "forceTerminateTransaction",
        "list",
    },
}
TOOL_MODULES: Final = {
    f"{name}-tool" if name in _TOOL_ACTIONS else name.replace("_", "-"): f"ottla.cli.kafka.{name}.main"
    for name in sorted(os.listdir(f"{os.path.dirname(__file__)}/kafka"))
    if name.isidentifier() and not name.startswith("_")
}
UNIX_COMMANDS: Final = {
    **dict.fromkeys(("start", "container", "server-stop"), "A node"),
    **dict.fromkeys(("connect-distributed", "connect-standalone"), "A Connect worker"),
    **dict.fromkeys(("backup", "restore", "standby", "storage", "metadata-shell"), "This command"),
}
"""Commands that Windows refuses, with the subject of the message.

`server-start` and `connect` check the system themselves, because parts of them work everywhere.
"""
COMPLETION_VARIABLE: Final = "_OTTLA_COMPLETE"
"""A shell sets this environment variable to ask for completions."""


def resolve_alias(arguments: list[str]) -> list[str]:
    """Return a command line with the real name of its command: `topics --list` is `topics-tool --list`."""
    match arguments:
        case ["--version"]:
            return ["server-start", "--version"]
        case [name, *rest] if _TOOL_ACTIONS.get(name, set()).intersection(rest):
            return [f"{name}-tool", *rest]
        case [name, *rest]:
            return [name.replace("_", "-"), *rest]
    return []


def check_system(name: str) -> None:
    """Raise NeedsUnix if a command does not run on this operating system."""
    if name in UNIX_COMMANDS:
        require_unix(UNIX_COMMANDS[name])


def run_tool(name: str, arguments: list[str]) -> int:
    """Import one of Kafka's tools, run it and return its exit code."""
    check_system(name)
    code: int = import_module(TOOL_MODULES[name]).run(arguments)
    return code


def summary(name: str) -> str:
    """Return what a command does, from the docstring of its module. The module is not imported."""
    from importlib.util import find_spec

    spec = find_spec((OWN_MODULES | TOOL_MODULES)[name])
    assert spec is not None, "each command has a module"
    with open(spec.origin or "", encoding="utf-8") as source:
        return source.readline().partition(": ")[2].rstrip('."\n')
