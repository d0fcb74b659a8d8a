"""`ottla connect`: show and change connectors, or start a Connect worker."""

import sys
from importlib import import_module

from ottla.ottla_command import with_runnable_commands

HELP = """\
Show all connectors with their rate, lag and last error.

usage: ottla connect [--watch [SECONDS]] [--json]
       ottla connect start [FILE]       run a worker
       ottla connect apply FOLDER       make the connectors equal to the files in a folder
       ottla connect replay NAME        send the dead letters of a connector again

  --url URL                 the REST interface of any worker (http://localhost:8083)
  --user NAME               log in. The password is asked for, or is in the variable OTTLA_PASSWORD
  --command-config FILE     properties of a Kafka client, whose login and certificates are used

The exit code is 3 if a connector has a problem. Each of the other commands has its own --help.
"""


def run(arguments: list[str]) -> int:
    name, *rest = arguments if arguments[:1] in (["start"], ["apply"], ["replay"]) else ["show", *arguments]
    if name == "show" and {"-h", "--help"} & {*rest}:
        sys.stdout.write(with_runnable_commands(HELP))
        return 0
    code: int = import_module(f"{__name__}.{name}").run(rest)
    return code
