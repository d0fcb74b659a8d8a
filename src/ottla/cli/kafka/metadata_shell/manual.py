"""Formats the metadata shell's help text and manual pages."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ottla.cli.kafka.metadata_shell.commands import Command

_COLUMN = 25


def help_text(commands: "Mapping[str, Command]") -> str:
    names = ",".join(commands)
    lines = [_entry(f"    {name}", command.about) for name, command in commands.items()]
    return "\n".join(
        [
            "Welcome to the Apache Kafka metadata shell.\n",
            f"usage:  {{{names}}} ...\n",
            "positional arguments:",
            f"  {{{names}}}",
            *lines,
        ]
    )


def format_manual(name: str, command: "Command") -> str:
    text = f"{name}: {command.about}\n\nusage: {name}"
    argument = command.argument
    if not argument:
        return text

    shown = {
        "": argument,
        "?": f"[{argument}]",
        "*": f"[{argument} [{argument} ...]]",
        "+": f"{argument} [{argument} ...]",
    }[command.many]
    return f"{text} {shown}\n\npositional arguments:\n{_entry(f'  {argument}', command.argument_about)}"


def _entry(head: str, text: str) -> str:
    return head.ljust(_COLUMN) + text
