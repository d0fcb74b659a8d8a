"""Runs `ottla COMMAND`. Only the requested command is imported."""

import os
import sys

from ottla.cli.catalogue import command_modules, run_command

_ALIASES = {"-h": ["help"], "--help": ["help"], "--version": ["server-start", "--version"]}


def main() -> None:
    """Run the command in the arguments and exit with its code."""
    try:
        code = run(sys.argv[1:])
        sys.stdout.flush()
    except BrokenPipeError:
        # The reader, for example `head`, has closed the pipe. Python would report that again when it exits.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        code = 0
    sys.exit(code)


def run(arguments: list[str]) -> int:
    """Run `ottla ARGUMENTS` and return the exit code. Raises BrokenPipeError if the output pipe is closed."""
    first, *rest = arguments or ["help"]
    name, *implied = _ALIASES.get(first, [first])
    command = name.replace("_", "-")
    if command not in command_modules():
        sys.stderr.write(f"ottla: There is no command '{name}'. {_advice(name)}\n")
        return 2
    try:
        return run_command(command, [*implied, *rest])
    except KeyboardInterrupt:
        return 130
    except ModuleNotFoundError as error:
        sys.stderr.write(f"ottla: The Python package {error.name} is missing. {_install_advice()}\n")
        return 1


def _advice(name: str) -> str:
    from difflib import get_close_matches

    from ottla.ottla_command import ottla_command

    alike = get_close_matches(name, command_modules(), n=1)
    return f"Did you mean {ottla_command(*alike)}?" if alike else f"To list all: {ottla_command('help')}"


def _install_advice() -> str:
    from ottla.ottla_command import is_checkout

    if is_checkout():
        return "In the checkout, run `make .venv/run`."
    return "Install Ottla with its dependencies: pip install path/to/ottla"
