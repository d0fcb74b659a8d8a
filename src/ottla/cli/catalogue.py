"""The commands of `ottla`: one for each file in `commands/`, and one for each folder in `kafka/`."""

import os
from importlib import import_module
from typing import Final

_HERE: Final = os.path.dirname(__file__)


def command_modules() -> dict[str, str]:
    """Return the module that has the function `run` of each command, by the command's name.

    A tool of Kafka that is called like one of Ottla's commands gets the suffix `-tool`.
    """
    modules = {name.replace("_", "-"): f"ottla.cli.commands.{name}" for name in _entries("commands")}
    for folder in _entries("kafka"):
        name = folder.replace("_", "-")
        modules[f"{name}-tool" if name in modules else name] = f"ottla.cli.kafka.{folder}.main"
    return dict(sorted(modules.items()))


def run_command(name: str, arguments: list[str]) -> int:
    """Import a command, run it and return its exit code."""
    code: int = import_module(command_modules()[name]).run(arguments)
    return code


def _entries(folder: str) -> list[str]:
    names = (name.removesuffix(".py") for name in os.listdir(os.path.join(_HERE, folder)))
    return [name for name in names if name.isidentifier() and not name.startswith("_")]
