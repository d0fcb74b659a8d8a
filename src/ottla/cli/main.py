"""The entry point for `ottla COMMAND`, which imports only the requested command."""

import os
import sys

from ottla.cli.catalogue import COMPLETION_VARIABLE, TOOL_MODULES, check_system, resolve_alias, run_tool
from ottla.host.standard_output import prepare_output
from ottla.host.windows import NeedsUnix


def main() -> None:
    """Run the command given on the command line, and exit with its exit code."""
    prepare_output()
    code = 0
    try:
        code = run(sys.argv[1:])
        sys.stdout.flush()
    except BrokenPipeError:
        # The program reading our output, such as `head`, closed the pipe. Redirect stdout so that Python
        # doesn't report the same error again at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())

    sys.exit(code)


def run(arguments: list[str]) -> int:
    """Run `ottla ARGUMENTS` and return the exit code. Raises BrokenPipeError if the output pipe is closed."""
    try:
        return _dispatch(resolve_alias(arguments))
    except KeyboardInterrupt:
        return 130
    except NeedsUnix as error:
        sys.stderr.write(f"ottla: {error}\n")
        return 1
    except ModuleNotFoundError as error:
        from ottla.extras import MissingExtra  # imported lazily to keep startup fast

        extra = "connect" if arguments[:1] == ["connect"] else "server"
        if isinstance(error, MissingExtra):
            extra = error.extra
        sys.stderr.write(f"ottla: {MissingExtra(error.name, extra, arguments)}\n")
        return 1


def _dispatch(arguments: list[str]) -> int:
    if COMPLETION_VARIABLE in os.environ:
        from ottla.cli.commands.completion import print_completions
        from ottla.cli.root import ROOT

        return print_completions(ROOT, arguments)

    name, *rest = arguments or ["--help"]
    if name in TOOL_MODULES:
        return run_tool(name, rest)

    check_system(name)
    from ottla.cli.root import run_command  # imports click, which Kafka's tools don't need

    return run_command([name, *rest])
