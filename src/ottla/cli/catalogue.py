"""The catalogue of commands: Ottla's own are in `commands/`, and Kafka's tools are in `kafka/`."""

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

Each name corresponds to a module in `commands/` that defines a click command called `command`.
"""
HIDDEN_COMMANDS: Final = ("container", "health")
"""Commands meant for the container image, which are hidden from the help."""
SYNONYMS: Final = {
    "cluster": "status",
    "doctor": "status",
    "explain": "status",
    "consumers": "groups",
    "consume": "tail",
}
"""Words that users may try as commands, mapped to the command that the error message suggests."""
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
"""Commands that can't run on Windows, mapped to the name that the error message uses for them.

`server-start` and `connect` do their own check, because some of their features work on any system.
"""
COMPLETION_VARIABLE: Final = "_OTTLA_COMPLETE"
"""The environment variable that a shell sets to request completions."""


def resolve_alias(arguments: list[str]) -> list[str]:
    """Rewrite a command line to use the canonical command: `topics --list` becomes `topics-tool --list`."""
    match arguments:
        case ["--version"]:
            return ["server-start", "--version"]
        case [name, *rest] if _TOOL_ACTIONS.get(name, set()).intersection(rest):
            return [f"{name}-tool", *rest]
        case [name, *rest]:
            return [name.replace("_", "-"), *rest]
    return []


def check_system(name: str) -> None:
    """Raise NeedsUnix if the command can't run on this operating system."""
    if name in UNIX_COMMANDS:
        require_unix(UNIX_COMMANDS[name])


def run_tool(name: str, arguments: list[str]) -> int:
    """Import one of Kafka's tools, run it and return its exit code."""
    check_system(name)
    code: int = import_module(TOOL_MODULES[name]).run(arguments)
    return code


def summary(name: str) -> str:
    """Read a command's one-line summary from its module docstring, without importing the module."""
    from importlib.util import find_spec

    spec = find_spec((OWN_MODULES | TOOL_MODULES)[name])
    assert spec is not None, "each command has a module"
    with open(spec.origin or "", encoding="utf-8") as source:
        return source.readline().partition(": ")[2].rstrip('."\n')
