"""An application's command-line interface, as in `python word_count.py run --processes 4`."""

import argparse
import asyncio
import logging
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ottla.host.standard_output import prepare_output
from ottla.streams.program.error_messages import exit_on_expected_errors
from ottla.streams.program.reset import reset
from ottla.streams.queries.client import fetch
from ottla.streams.queries.errors import QueryFailed
from ottla.streams.queries.paths import build_path
from ottla.streams.queries.results import JSON
from ottla.streams.queries.server import table_formats
from ottla.streams.topology.flowchart import mermaid

if TYPE_CHECKING:
    from ottla.streams.app import App


def run_command(app: "App", arguments: Sequence[str] | None) -> None:
    """Run a command, exiting with a short message if the user made a mistake."""
    options = _build_parser(app.topology.application_id).parse_args(arguments)
    if options.command not in (None, "run"):  # leave a running application's output alone
        prepare_output()

    with exit_on_expected_errors():
        match options.command:
            case "describe":
                sys.stdout.write(mermaid(app.topology) if options.mermaid else app.topology.describe())
            case "query":
                sys.stdout.write(asyncio.run(_query(app, options)))
            case "reset":
                asyncio.run(reset(app.topology, app.settings, execute=options.execute))
            case _:
                logging.basicConfig(level="INFO", format="%(asctime)s %(levelname)s %(message)s")
                app.run(processes=options.processes)


async def _query(app: "App", options: argparse.Namespace) -> str:
    """Return the value of a key as JSON, or `null`. Raises QueryFailed."""
    tables = table_formats(app.topology)
    if options.table not in tables:
        raise QueryFailed(f"Unknown table {options.table}. Available tables: {', '.join(tables) or 'none'}")

    parameters = {"partition": options.partition, "allow_stale": "true" if options.allow_stale else None}
    path = build_path(options.table, options.key.encode(), parameters)
    id_ = app.topology.application_id
    response = await fetch(
        app.settings, id_, path, JSON, allow_stale=options.allow_stale, waits_for_start=False
    )
    return response.decode()


def _build_parser(application_id: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=f"Run or manage the application {application_id}.")
    parser.set_defaults(command="run", processes=1)
    commands = parser.add_subparsers(dest="command")

    run = commands.add_parser("run", help="process records until Ctrl-C")
    run.add_argument(
        "--processes", type=_positive, default=1, metavar="N", help="run N processes on this machine"
    )

    describe = commands.add_parser("describe", help="print the topology")
    describe.add_argument("--mermaid", action="store_true", help="print a flowchart for mermaid.js.org")

    query = commands.add_parser("query", help="look up a key in the running application")
    query.add_argument("table", help="the table name, as in count('word-counts')")
    query.add_argument("key")
    query.add_argument("--partition", type=int, metavar="N", help="read only this partition")
    query.add_argument("--allow-stale", action="store_true", help="allow reads from a standby replica")

    reset = commands.add_parser("reset", help="delete all state so that every record is reprocessed")
    reset.add_argument("--execute", action="store_true", help="perform the reset instead of previewing it")

    return parser


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive integer")
    return int(text)
