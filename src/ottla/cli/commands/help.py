"""`ottla help`: the commands and what each does."""

import ast
import sys
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

from ottla.cli.catalogue import command_modules
from ottla.ottla_command import with_runnable_commands


def run(arguments: list[str]) -> int:
    sys.stdout.write(
        with_runnable_commands("Ottla: Apache Kafka in Python.\n\nusage: ottla COMMAND [OPTIONS]\n\n")
    )
    for name, summary in commands():
        sys.stdout.write(f"  {name:28}{summary}\n")
    sys.stdout.write(with_runnable_commands("\nTo see the options of a command: ottla COMMAND --help\n"))
    return 0


def commands() -> Iterator[tuple[str, str]]:
    """Yield each command with its summary."""
    for name, module in command_modules().items():
        if name != "help":
            yield name, _summary(module)


def _summary(module: str) -> str:
    """Return the first line of the command's docstring, without importing the module."""
    spec = find_spec(module)
    assert spec is not None, "the module was found in the folder"
    source = Path(spec.origin or "").read_text(encoding="utf-8")
    text = ast.get_docstring(ast.parse(source)) or ""
    return text.partition("\n")[0].partition(": ")[2]
